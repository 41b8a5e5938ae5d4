using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Kv;

/// <summary>The header before a command's body: its kind, session and sender.</summary>
/// <param name="User">The sender's name in UTF-8; empty unless <see cref="CommandFlags.User"/> is set.</param>
internal readonly record struct CommandEnvelope(
    CommandKind Kind, CommandFlags Flags, SessionStamp? Session, ReadOnlyMemory<byte> User, ulong AuthRevision)
{
    public CommandFlags BodyFlags => Flags & ~(CommandFlags.Session | CommandFlags.User | CommandFlags.Trusted);

    public AuthIdentity? Identity => IsTrusted ? AuthIdentity.Trusted
        : (Flags & CommandFlags.User) != 0 ? new(System.Text.Encoding.UTF8.GetString(User.Span), AuthRevision)
        : null;

    /// <summary>Whether the command is a put that does not return the previous value.</summary>
    public bool IsBlindPut => Kind is CommandKind.Put && (Flags & CommandFlags.ReturnPrevious) == 0;

    private bool IsTrusted => (Flags & CommandFlags.Trusted) != 0;

    /// <param name="user">The user whose permissions apply to the command; null if it is unrestricted.</param>
    public CommandStatus Authenticate(AuthState auth, out AuthUser? user)
    {
        user = null;
        if (!auth.IsEnabled || IsTrusted)
        {
            return CommandStatus.Ok;
        }

        if (User.IsEmpty)
        {
            // Allow the following commands without a user, because only nodes can propose them, not clients.
            return Kind is CommandKind.LeaseExpire or CommandKind.LeaseCheckpoint or CommandKind.ExpireSessions
                or CommandKind.SetClusterVersion ? CommandStatus.Ok : CommandStatus.UserEmpty;
        }

        user = auth.FindUser(User.Span);
        return user is null
            ? Kind is CommandKind.AuthChange ? CommandStatus.UserNotFound : CommandStatus.PermissionDenied
            : user.CredentialRevision > AuthRevision ? CommandStatus.AuthRevisionOld : CommandStatus.Ok;
    }

    /// <summary>
    /// Hashes the command and its user. The hash reveals when a session's sequence number is reused for a different
    /// command or by a different user. <see cref="StateHash"/> is fast, but an attacker could construct a collision for
    /// it and so read another user's recorded result. SHA-256 is therefore used if the command has a user and can
    /// return stored data.
    /// </summary>
    public ulong Fingerprint(ReadOnlySpan<byte> body)
    {
        if (User.IsEmpty || IsBlindPut)
        {
            var hash = StateHash.Of(((ulong)Kind << 8) | (ulong)BodyFlags, body);
            return User.IsEmpty ? hash : StateHash.Of(hash, User.Span);
        }

        using var sha = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        sha.AppendData([(byte)Kind, (byte)BodyFlags, (byte)User.Length, .. User.Span]);
        sha.AppendData(body);
        return BinaryPrimitives.ReadUInt64LittleEndian(sha.GetHashAndReset());
    }
}

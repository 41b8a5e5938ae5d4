using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Kv;

/// <summary>What precedes a command's body: its kind, session and sender.</summary>
/// <param name="User">UTF-8; empty without <see cref="CommandFlags.User"/>.</param>
internal readonly record struct CommandEnvelope(
    CommandKind Kind, CommandFlags Flags, SessionStamp? Session, ReadOnlyMemory<byte> User, ulong AuthRevision)
{
    public CommandFlags BodyFlags => Flags & ~(CommandFlags.Session | CommandFlags.User | CommandFlags.Trusted);

    public AuthIdentity? Identity => IsTrusted ? AuthIdentity.Trusted
        : (Flags & CommandFlags.User) != 0 ? new(System.Text.Encoding.UTF8.GetString(User.Span), AuthRevision)
        : null;

    /// <summary>A put whose result has nothing but a revision.</summary>
    public bool IsBlindPut => Kind is CommandKind.Put && (Flags & CommandFlags.ReturnPrevious) == 0;

    private bool IsTrusted => (Flags & CommandFlags.Trusted) != 0;

    /// <param name="user">Whose permissions restrict the command; null if none do.</param>
    public CommandStatus Authenticate(AuthState auth, out AuthUser? user)
    {
        user = null;
        if (!auth.IsEnabled || IsTrusted)
        {
            return CommandStatus.Ok;
        }

        if (User.IsEmpty)
        {
            // No client can propose these.
            return Kind is CommandKind.LeaseExpire or CommandKind.LeaseCheckpoint or CommandKind.ExpireSessions
                or CommandKind.SetClusterVersion ? CommandStatus.Ok : CommandStatus.UserEmpty;
        }

        user = auth.FindUser(User.Span);
        return user is null
            ? Kind is CommandKind.AuthChange ? CommandStatus.UserNotFound : CommandStatus.PermissionDenied
            : user.CredentialRevision > AuthRevision ? CommandStatus.AuthRevisionOld : CommandStatus.Ok;
    }

    /// <summary>
    /// Tells apart commands, and users, under one sequence number. Collisions of <see cref="StateHash"/> can be
    /// constructed, so a user's command that can return stored data takes SHA-256.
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

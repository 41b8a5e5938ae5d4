using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Kvorum.Kv;

/// <summary>
/// One encoded part of an <see cref="AuthState"/>: the settings, a role, a user or a token. Snapshots, engines and the
/// state hash all use this encoding (docs/internals/formats.md).
/// </summary>
/// <param name="Content">Empty for a deletion.</param>
internal readonly record struct AuthRecord(byte[] Id, byte[] Content)
{
    public const byte SettingsTag = 0;
    public const byte RoleTag = 1;
    public const byte UserTag = 2;
    public const byte TokenTag = 3;

    public const int ContentBytesMax = AuthLimits.RoleBytesMax + 2;

    /// <summary>
    /// Returns the records of an authentication state, sorted by id. In that order, each record comes after the records
    /// that it refers to.
    /// </summary>
    public static IEnumerable<AuthRecord> All(AuthState state) =>
        state.Roles.Select(role => OfRole(role.Name, role)).Prepend(OfSettings(state))
            .Concat(state.Users.Select(user => OfUser(user.Name, user)))
            .Concat(state.Tokens.All.Select(token => OfToken(token.Key, token.Value)));

    public static AuthRecord OfSettings(AuthState state)
    {
        var content = new byte[1 + 8 + 16];
        var output = new ByteWriter(content);
        output.Bool(state.IsEnabled);
        output.U64(state.Revision);
        output.U128(state.MemberSecret);
        return new([SettingsTag], content);
    }

    public static AuthRecord OfRole(string name, AuthRole? role)
    {
        byte[] content = [];
        if (role is not null)
        {
            content = LargeArray.Allocate(2 + (int)role.EncodedBytes);
            var output = new ByteWriter(content);
            output.U16(role.Permissions.Count);
            foreach (var permission in role.Permissions)
            {
                permission.Write(ref output);
            }
        }

        return new([RoleTag, .. Encoding.UTF8.GetBytes(name)], content);
    }

    public static AuthRecord OfUser(string name, AuthUser? user)
    {
        byte[] content = [];
        if (user is not null)
        {
            content = new byte[8 + ShortText.OptionalSize(user.PasswordHash) + 2 + user.Roles.Sum(ShortText.Size)];
            var output = new ByteWriter(content);
            output.U64(user.CredentialRevision);
            output.OptionalText(user.PasswordHash);
            output.U16(user.Roles.Count);
            foreach (var role in user.Roles)
            {
                output.Text(role);
            }
        }

        return new([UserTag, .. Encoding.UTF8.GetBytes(name)], content);
    }

    public static AuthRecord OfToken(UInt128 digest, AuthToken? token)
    {
        byte[] content = [];
        if (token is var (user, expiresAt))
        {
            content = new byte[ShortText.Size(user) + 8];
            var output = new ByteWriter(content);
            output.Text(user);
            output.I64(expiresAt);
        }

        var id = new byte[1 + 16];
        id[0] = TokenTag;
        BinaryPrimitives.WriteUInt128BigEndian(id.AsSpan(1), digest);
        return new(id, content);
    }

    /// <summary>
    /// Hashes the record with SHA-256 for the state hash. Secrets must not enter the state hash directly, because any
    /// user can read it and it is not a one-way function.
    /// </summary>
    public (ulong Id, ulong Content) Digest() => (
        BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Id)),
        BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Content)));
}

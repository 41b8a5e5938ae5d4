using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;

namespace Kvorum.Kv;

/// <summary>Validates stored <see cref="AuthRecord"/>s and builds an <see cref="AuthState"/> from them.</summary>
internal sealed class AuthLoader
{
    private readonly List<AuthRole> _roles = [];
    private readonly List<AuthUser> _users = [];
    private readonly List<(UInt128 Digest, AuthToken Token)> _tokens = [];
    private AuthState _settings = AuthState.Empty;
    private byte[] _previousId = [];
    private long _bytes;

    /// <exception cref="EngineCorruptException">The record is malformed or out of order.</exception>
    public void Add(ReadOnlySpan<byte> id, ReadOnlySpan<byte> content)
    {
        Check(id.SequenceCompareTo(_previousId) > 0, "records are out of order");
        Check(_previousId.Length > 0 || id is [AuthRecord.SettingsTag], "the settings are missing");
        _previousId = id.ToArray();
        var input = new ByteReader(content.ToArray());
        switch (id)
        {
            case [AuthRecord.SettingsTag]:
                _settings = _settings.With(isEnabled: input.Bool(), revision: input.U64(), memberSecret: input.U128());
                break;
            case [AuthRecord.RoleTag, .. var name] when Utf8.IsValid(name):
                _roles.Add(ReadRole(Encoding.UTF8.GetString(name), ref input));
                _bytes += _roles[^1].Bytes;
                break;
            case [AuthRecord.UserTag, .. var name] when Utf8.IsValid(name):
                _users.Add(ReadUser(Encoding.UTF8.GetString(name), ref input));
                _bytes += _users[^1].Bytes;
                break;
            case [AuthRecord.TokenTag, .. { Length: 16 } digest]:
                _tokens.Add((BinaryPrimitives.ReadUInt128BigEndian(digest), new AuthToken(input.Text(), input.I64())));
                break;
            default:
                input.Fail();
                break;
        }

        Check(input.IsComplete, "a record is malformed");
        Check(_bytes <= AuthLimits.BytesMax && _tokens.Count <= AuthLimits.TokensMax, "there are too many records");
    }

    /// <exception cref="EngineCorruptException">The records are inconsistent.</exception>
    public AuthState Build()
    {
        try
        {
            var state = AuthState.Create(_settings.IsEnabled, _settings.Revision, _users, _roles);
            var tokens = _tokens.ConvertAll(item => (item.Digest, item.Token with
            {
                User = state.FindUser(item.Token.User)?.Name ?? throw Damaged("a token has no user"),
            }));
            return state.With(memberSecret: _settings.MemberSecret, tokens: TokenMap.Of(tokens));
        }
        catch (ArgumentException e)
        {
            throw Damaged(e.Message);
        }
    }

    private static AuthRole ReadRole(string name, ref ByteReader input)
    {
        var all = new KeyPermission[input.Count(AuthLimits.PermissionsPerRoleMax, KeyPermission.EncodedBytesMin)];
        for (var i = 0; i < all.Length; i++)
        {
            all[i] = KeyPermission.Read(ref input);
        }

        return new AuthRole(name, [.. all]);
    }

    private static AuthUser ReadUser(string name, ref ByteReader input)
    {
        var revision = input.U64();
        var passwordHash = input.OptionalText();
        var roles = new string[input.Count(AuthLimits.RolesPerUserMax, bytesMin: 1)];
        for (var i = 0; i < roles.Length; i++)
        {
            roles[i] = input.Text();
        }

        var user = new AuthUser(name, passwordHash, roles, revision);
        Check(user.Roles.SequenceEqual(roles), "a user's roles are out of order");
        return user;
    }

    private static EngineCorruptException Damaged(string found) => new($"Stored users and roles are damaged: {found}.");

    private static void Check(bool condition, string found)
    {
        if (!condition)
        {
            throw Damaged(found);
        }
    }
}

using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Server.Input;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Converts users and roles to and from etcd's bbolt buckets. Tokens, and the secret with which members authenticate
/// each other, are not exported.
/// </summary>
internal static class AuthBuckets
{
    private static ReadOnlySpan<byte> EnabledKey => "authEnabled"u8;

    private static ReadOnlySpan<byte> RevisionKey => "authRevision"u8;

    /// <summary>The rows of the "auth" bucket; empty for a store that never had a user or role.</summary>
    public static IEnumerable<BucketRow> SettingsOf(AuthState auth)
    {
        var revision = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(revision, auth.Revision);
        byte[] enabled = [auth.IsEnabled ? (byte)1 : (byte)0];
        return IsUnused(auth) ? [] : [new(EnabledKey.ToArray(), enabled), new(RevisionKey.ToArray(), revision)];
    }

    public static IEnumerable<BucketRow> RolesOf(AuthState auth) => auth.Roles.Select(role => Row(role.Name, new V3.Role
    {
        Name = ByteString.CopyFromUtf8(role.Name),
        KeyPermission =
        {
            role.Permissions.Select(permission => new V3.Permission
            {
                PermType = (V3.Permission.Types.Type)(permission.Access - 1),
                Key = ByteString.CopyFrom(permission.Key.Span),
                RangeEnd = ByteString.CopyFrom(permission.End.Span),
            }),
        },
    }));

    public static IEnumerable<BucketRow> UsersOf(AuthState auth) => auth.Users.Select(user => Row(user.Name, new V3.User
    {
        Name = ByteString.CopyFromUtf8(user.Name),
        Password = ByteString.CopyFromUtf8(user.PasswordHash ?? ""),
        Roles = { user.Roles },
        Options = new V3.UserAddOptions { NoPassword = user.PasswordHash is null },
    }));

    /// <summary>Reads the users and roles from a snapshot.</summary>
    /// <returns>
    /// Null for a store that never had a user or role, so that restoring it needs no particular cluster version.
    /// </returns>
    /// <exception cref="InvalidDataException">
    /// A user or role cannot be restored. Skipping it could leave the store unprotected.
    /// </exception>
    public static AuthState? Read(BoltReader file, string path)
    {
        var bytes = 0L;
        try
        {
            var (isEnabled, revision) = ReadSettings(file);
            var auth = AuthState.Create(
                isEnabled, revision, Rows("authUsers", AuthLimits.UsersMax).Select(row => UserOf(row, revision)),
                Rows("authRoles", AuthLimits.RolesMax).Select(RoleOf));
            return IsUnused(auth) ? null : auth;
        }
        catch (Exception e) when (e is InvalidDataException or ArgumentException or InvalidProtocolBufferException)
        {
            throw new InvalidDataException(
                $"{path}: its users and roles cannot be restored: {e.Message.TrimEnd('.')}. Correct them in the source "
                + "cluster and save another snapshot.", e);
        }

        IEnumerable<BucketRow> Rows(string bucket, int max) => file.Read(bucket).Select((row, index) =>
        {
            bytes += row.Key.Length + row.Value.Length;
            return index < max && bytes <= AuthLimits.BytesMax
                ? row
                : throw new InvalidDataException(
                    $"expected at most {max} rows in '{bucket}' and {AuthLimits.BytesMax} bytes in all, found more");
        });
    }

    private static bool IsUnused(AuthState auth) =>
        auth.Revision == AuthState.Empty.Revision && !auth.Users.Any() && !auth.Roles.Any();

    private static BucketRow Row(string name, IMessage value) => new(Encoding.UTF8.GetBytes(name), value.ToByteArray());

    private static (bool IsEnabled, ulong Revision) ReadSettings(BoltReader file)
    {
        var isEnabled = false;
        var revision = AuthState.Empty.Revision;
        foreach (var row in file.Read("auth"))
        {
            if (row.Key.Span.SequenceEqual(EnabledKey) && row.Value.Span is [<= 1 and var flag])
            {
                isEnabled = flag == 1;
            }
            else if (row.Key.Span.SequenceEqual(RevisionKey) && row.Value.Length == sizeof(ulong))
            {
                revision = Math.Max(revision, BinaryPrimitives.ReadUInt64BigEndian(row.Value.Span));
            }
            else
            {
                throw new InvalidDataException("the bucket 'auth' has an unknown or malformed row");
            }
        }

        return (isEnabled, revision);
    }

    private static AuthUser UserOf(BucketRow row, ulong revision)
    {
        var user = V3.User.Parser.ParseFrom(row.Value.Span);
        var passwordHash = user.Options is { NoPassword: true } ? null : user.Password.ToStringUtf8();
        return new AuthUser(NameOf(row), passwordHash, user.Roles, revision);
    }

    /// <summary>
    /// Parses a role. It skips permissions of unknown types, which etcd stores but which grant nothing.
    /// </summary>
    private static AuthRole RoleOf(BucketRow row) => new(NameOf(row),
    [
        .. V3.Role.Parser.ParseFrom(row.Value.Span).KeyPermission.Where(granted => Enum.IsDefined(granted.PermType))
            .Select(granted =>
                new KeyPermission((KeyAccess)(granted.PermType + 1), granted.Key.Memory, granted.RangeEnd.Memory)),
    ]);

    private static string NameOf(BucketRow row)
    {
        var name = Encoding.UTF8.GetString(row.Key.Span);
        var problem = Utf8.IsValid(row.Key.Span) ? AuthLimits.CheckName(name) : "a name is not UTF-8";
        return problem is null ? name : throw new InvalidDataException($"{problem} in {UserInputText.Quote(name)}");
    }
}

namespace Kvorum.Kv;

/// <summary>Limits of users, roles and tokens. They decide results, so changing one needs a cluster version.</summary>
public static class AuthLimits
{
    public const int UsersMax = 10_000;

    public const int RolesMax = 10_000;

    public const int RolesPerUserMax = 1_024;

    public const int PermissionsPerRoleMax = 10_000;

    /// <summary>The keys and range ends of one role, plus 5 bytes per permission: 1 MiB.</summary>
    public const int RoleBytesMax = 1 << 20;

    /// <summary>Beyond this, a new token evicts one of the user who holds most.</summary>
    public const int TokensMax = 20_000;

    /// <summary>The longest name of a user or role, and the longest password hash, in UTF-8.</summary>
    public const int NameBytesMax = ShortText.BytesMax;

    /// <summary>The estimated memory of all users, roles and permissions, with their indexes: 16 MiB.</summary>
    public const int BytesMax = 16 << 20;

    /// <summary>What a user with several roles counts for each of their permissions.</summary>
    internal const long MergedBytes = 32;

    /// <returns>Null, or why a user or role cannot have this name. An empty name has its own status.</returns>
    public static string? CheckName(string name) => ShortText.Check("name", name)
        ?? (name.Any(char.IsControl) ? "name: expected printable text, found a control character" : null);

    /// <returns>Null, or the limit that a state exceeds.</returns>
    internal static string? Check(AuthState state) =>
        Check("users", state.Users.Count(), UsersMax)
        ?? Check("roles", state.Roles.Count(), RolesMax)
        ?? Check("roles of one user", state.Users.Max(user => (int?)user.Roles.Count), RolesPerUserMax)
        ?? Check(
            "permissions of one role", state.Roles.Max(role => (int?)role.Permissions.Count), PermissionsPerRoleMax)
        ?? Check("bytes in one role", state.Roles.Max(role => (long?)role.EncodedBytes), RoleBytesMax)
        ?? Check(
            "bytes of users and roles in memory",
            state.Users.Sum(user => user.Bytes) + state.Roles.Sum(role => role.Bytes), BytesMax);

    private static string? Check(string what, long? count, int max) =>
        count > max ? $"expected at most {max} {what}, found {count}" : null;
}

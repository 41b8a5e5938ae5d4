namespace Kvorum.Kv;

/// <summary>
/// Limits of users, roles and tokens. They affect the results of commands, so changing one needs a new cluster version.
/// </summary>
public static class AuthLimits
{
    public const int UsersMax = 10_000;

    public const int RolesMax = 10_000;

    public const int RolesPerUserMax = 1_024;

    public const int PermissionsPerRoleMax = 10_000;

    /// <summary>The maximum size of one role: 1 MiB, counting keys, range ends and 5 bytes per permission.</summary>
    public const int RoleBytesMax = 1 << 20;

    /// <summary>The maximum number of tokens. Beyond it, the user with the most tokens loses one.</summary>
    public const int TokensMax = 20_000;

    /// <summary>The longest name of a user or role, and the longest password hash, in UTF-8.</summary>
    public const int NameBytesMax = ShortText.BytesMax;

    /// <summary>The limit on the estimated memory of all users, roles, permissions and their indexes: 16 MiB.</summary>
    public const int BytesMax = 16 << 20;

    /// <summary>
    /// The memory charged per permission for a user with several roles, whose key ranges must be merged into a separate
    /// index.
    /// </summary>
    internal const long MergedBytes = 32;

    /// <returns>
    /// Why a user or role name is invalid, or null. Callers check for an empty name, which has its own status.
    /// </returns>
    public static string? CheckName(string name) => ShortText.Check("name", name)
        ?? (name.Any(char.IsControl) ? "name: expected printable text, found a control character" : null);

    /// <returns>A description of the limit that the state exceeds, or null.</returns>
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

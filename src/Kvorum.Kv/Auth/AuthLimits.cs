namespace Kvorum.Kv;

/// <summary>
/// Limits of users, roles and tokens. They affect the results of commands, so changing one needs a new cluster version.
/// </summary>
internal static class AuthLimits
{
    public const int UsersMax = 10_000;

    public const int RolesMax = 10_000;

    public const int RolesPerUserMax = 1_024;

    public const int PermissionsPerRoleMax = 10_000;

    /// <summary>The maximum size of one role: 1 MiB, counting keys, range ends and 5 bytes per permission.</summary>
    public const int RoleBytesMax = 1 << 20;

    /// <summary>
    /// The maximum number of auth tokens. When it is exceeded, a token of the user who has the most tokens is revoked.
    /// </summary>
    public const int TokensMax = 20_000;

    /// <summary>The maximum length of a user name, a role name or a password hash, in UTF-8 bytes.</summary>
    public const int NameBytesMax = ShortText.BytesMax;

    /// <summary>The limit on the estimated memory of all users, roles, permissions and their indexes: 16 MiB.</summary>
    public const int BytesMax = 16 << 20;

    /// <summary>
    /// The additional memory that is counted for each permission of a user with several roles. Such a user needs its
    /// own index, into which the roles' key ranges are merged.
    /// </summary>
    internal const long MergedBytes = 32;

    /// <returns>
    /// The reason why a user or role name is invalid; null if it is valid. The caller must check for an empty name
    /// separately, because that error has its own status code.
    /// </returns>
    public static string? CheckName(string name) => ShortText.Check("name", name)
        ?? (name.Any(char.IsControl) ? "name: expected printable text, found a control character" : null);

    /// <param name="users">The state's users that have not been checked yet.</param>
    /// <param name="roles">The state's roles that have not been checked yet.</param>
    /// <returns>A description of the limit that the state exceeds, or null.</returns>
    internal static string? Check(AuthState state, IEnumerable<AuthUser> users, IEnumerable<AuthRole> roles) =>
        Check("users", state.UserCount, UsersMax)
        ?? Check("roles", state.RoleCount, RolesMax)
        ?? Check("roles of one user", users.Max(user => (int?)user.Roles.Count), RolesPerUserMax)
        ?? Check("permissions of one role", roles.Max(role => (int?)role.Permissions.Count), PermissionsPerRoleMax)
        ?? Check("bytes in one role", roles.Max(role => (long?)role.EncodedBytes), RoleBytesMax)
        ?? Check("bytes of users and roles in memory", state.Bytes, BytesMax);

    private static string? Check(string what, long? count, int max) =>
        count > max ? $"expected at most {max} {what}, found {count}" : null;
}

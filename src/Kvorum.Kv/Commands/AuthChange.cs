namespace Kvorum.Kv;

/// <summary>The operation of an <see cref="AuthChange"/>. The numeric values are stored in the log.</summary>
internal enum AuthAction : byte
{
    Enable = 0,
    Disable = 1,
    AddUser = 2,
    DeleteUser = 3,
    ChangePassword = 4,
    GrantRole = 5,
    RevokeRole = 6,
    AddRole = 7,
    DeleteRole = 8,
    GrantPermission = 9,
    RevokePermission = 10,
}

/// <summary>
/// Changes a user or role, or turns authentication on or off. It makes the same checks as etcd's Auth service, in the
/// same order. It needs <see cref="ClusterVersion.Authentication"/>, and the root role while authentication is on.
/// </summary>
internal sealed record AuthChange(AuthAction Action) : Command
{
    public string User { get; init; } = "";

    public string Role { get; init; } = "";

    /// <summary>
    /// The bcrypt hash of the password. A user that was added without a password cannot be given one later. The
    /// exception is root, so that access to the cluster can always be recovered.
    /// </summary>
    public string? PasswordHash { get; init; }

    /// <summary>The permission to grant or revoke. Revoking matches only the key range, not the access type.</summary>
    public KeyPermission? Permission { get; init; }

    internal override CommandKind Kind => CommandKind.AuthChange;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 1 + ShortText.Size(User) + ShortText.Size(Role)
        + ShortText.OptionalSize(PasswordHash) + 1 + (Permission?.EncodedBytes ?? 0);

    private bool RemovesRoot => this is { Action: AuthAction.DeleteUser, User: AuthRole.Root }
        or { Action: AuthAction.DeleteRole, Role: AuthRole.Root }
        or { Action: AuthAction.RevokeRole, User: AuthRole.Root, Role: AuthRole.Root };

    /// <summary>Describes the command without revealing the password hash.</summary>
    public override string ToString() => $"{nameof(AuthChange)} {{ Action = {Action}, User = {User}, Role = {Role} }}";

    internal static AuthChange Read(ref ByteReader input) =>
        new((AuthAction)input.U8AtMost((byte)AuthAction.RevokePermission))
        {
            User = input.Text(),
            Role = input.Text(),
            PasswordHash = input.OptionalText(),
            Permission = input.Bool() ? KeyPermission.Read(ref input) : null,
        };

    internal override void WriteBody(ref ByteWriter output)
    {
        output.U8((byte)Action);
        output.Text(User);
        output.Text(Role);
        output.OptionalText(PasswordHash);
        output.Bool(Permission is not null);
        Permission?.Write(ref output);
    }

    internal override CommandResult Apply(KvTransaction kv)
    {
        var auth = kv.Auth;
        var state = kv.Auth.State;
        var status = Action switch
        {
            _ when kv.ClusterVersion < ClusterVersion.Authentication => CommandStatus.InvalidAuthChange,
            _ when state.IsEnabled && RemovesRoot => CommandStatus.InvalidAuthChange,
            AuthAction.Enable when state.IsEnabled => CommandStatus.Ok,
            AuthAction.Enable => state.FindUser(AuthRole.Root) is not { } root ? CommandStatus.RootUserMissing
                : root.IsRoot ? auth.Enable() : CommandStatus.RootRoleMissing,
            AuthAction.Disable => state.IsEnabled ? auth.Disable() : CommandStatus.Ok,
            <= AuthAction.RevokeRole => ChangeUser(auth, state.FindUser(User), state.Revision + 1),
            _ => ChangeRole(auth, state.FindRole(Role)),
        };
        return new CommandResult(status, kv.Revision);
    }

    private CommandStatus ChangeUser(AuthTable auth, AuthUser? user, ulong revision) => Action switch
    {
        AuthAction.AddUser => User.Length == 0 ? CommandStatus.UserEmpty
            : user is not null ? CommandStatus.UserExists
            : AuthLimits.CheckName(User) is not null ? CommandStatus.InvalidAuthChange
            : auth.SetUser(User, new AuthUser(User, PasswordHash, [], revision)),
        _ when user is null => CommandStatus.UserNotFound,
        AuthAction.DeleteUser => auth.SetUser(User, null),
        AuthAction.ChangePassword => auth.SetUser(User, new AuthUser(User, NewHashOf(user), user.Roles, revision)),
        AuthAction.GrantRole => Role != AuthRole.Root && auth.State.FindRole(Role) is null ? CommandStatus.RoleNotFound
            : user.Roles.Contains(Role) ? CommandStatus.Ok
            : auth.SetUser(User, user.WithRoles(user.Roles.Append(Role))),
        _ => user.Roles.Contains(Role)
            ? auth.SetUser(User, user.WithRoles(user.Roles.Except([Role])))
            : CommandStatus.RoleNotGranted,
    };

    private string? NewHashOf(AuthUser user) =>
        user is { PasswordHash: null, Name: not AuthRole.Root } ? null : PasswordHash ?? "";

    private CommandStatus ChangeRole(AuthTable auth, AuthRole? role) => (Action, Permission) switch
    {
        (AuthAction.AddRole, _) => Role.Length == 0 ? CommandStatus.RoleEmpty
            : role is not null ? CommandStatus.RoleExists
            : AuthLimits.CheckName(Role) is not null ? CommandStatus.InvalidAuthChange
            : auth.SetRole(Role, new AuthRole(Role, [])),
        (AuthAction.DeleteRole, _) => role is null ? CommandStatus.RoleNotFound : auth.SetRole(Role, null),
        (_, null) => CommandStatus.PermissionMissing,
        (AuthAction.GrantPermission, { IsGrantable: false }) => CommandStatus.InvalidAuthChange,
        _ when role is null => CommandStatus.RoleNotFound,
        (AuthAction.GrantPermission, { } granted) => auth.SetRole(Role, role.Grant(granted)),
        (_, { } revoked) => role.Permissions.Any(revoked.HasSameRange)
            ? auth.SetRole(Role, role.Revoke(revoked))
            : CommandStatus.PermissionNotGranted,
    };
}

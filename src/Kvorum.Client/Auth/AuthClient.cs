using System.Runtime.CompilerServices;
using Google.Protobuf;
using Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>Manages users and roles. While authentication is enabled, this needs the role <c>root</c>.</summary>
/// <remarks>
/// Adding a user or role that exists, or referring to one that does not, throws <see cref="KvorumRefusedException"/>
/// with the reason <c>FailedPrecondition</c>.
/// </remarks>
public sealed class AuthClient
{
    internal const string Root = "root";

    private readonly RetryingInvoker _invoker;

    internal AuthClient(RetryingInvoker invoker) => _invoker = invoker;

    /// <summary>Returns whether authentication is enabled. Needs no credentials.</summary>
    public async Task<AuthStatus> GetStatusAsync(CancellationToken cancellationToken = default)
    {
        var status = await ReadAsync(
            "AuthStatus", new AuthStatusRequest(), AuthStatusResponse.Parser, cancellationToken)
            .ConfigureAwait(false);
        return new AuthStatus(status.Enabled, (long)status.AuthRevision);
    }

    /// <summary>Enables authentication. The user <c>root</c> must exist, and is granted the role <c>root</c>.</summary>
    public async Task EnableAsync(CancellationToken cancellationToken = default)
    {
        if (!(await GetUserRolesAsync(Root, cancellationToken).ConfigureAwait(false)).Contains(Root))
        {
            if (!(await ListRolesAsync(cancellationToken).ConfigureAwait(false)).Contains(Root))
            {
                await AddRoleAsync(Root, cancellationToken).ConfigureAwait(false);
            }

            await GrantRoleAsync(Root, Root, cancellationToken).ConfigureAwait(false);
        }

        await ChangeAsync("AuthEnable", new AuthEnableRequest(), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Disables authentication, so anybody who can connect has full access. Users and roles are kept.
    /// </summary>
    public Task DisableAsync(CancellationToken cancellationToken = default) =>
        ChangeAsync("AuthDisable", new AuthDisableRequest(), cancellationToken);

    /// <summary>Adds a user without roles.</summary>
    /// <param name="password">At most 72 bytes of UTF-8; null for a user who only has a client certificate.</param>
    public Task AddUserAsync(string user, string? password, CancellationToken cancellationToken = default) =>
        ChangeAsync(
        "UserAdd",
        new AuthUserAddRequest
        {
            Name = Required(user),
            Password = password is null ? "" : Required(password),
            Options = new UserAddOptions { NoPassword = password is null },
        },
        cancellationToken);

    public Task DeleteUserAsync(string user, CancellationToken cancellationToken = default) =>
        ChangeAsync("UserDelete", new AuthUserDeleteRequest { Name = Required(user) }, cancellationToken);

    /// <summary>
    /// Changes a password and revokes the user's tokens, so clients with the old password lose access.
    /// </summary>
    public Task ChangePasswordAsync(string user, string password, CancellationToken cancellationToken = default) =>
        ChangeAsync(
        "UserChangePassword",
        new AuthUserChangePasswordRequest { Name = Required(user), Password = Required(password) }, cancellationToken);

    public async Task<IReadOnlyList<string>> ListUsersAsync(CancellationToken cancellationToken = default) =>
        (await ReadAsync("UserList", new AuthUserListRequest(), AuthUserListResponse.Parser, cancellationToken)
            .ConfigureAwait(false)).Users;

    /// <summary>Returns a user's roles. Users may read their own.</summary>
    public async Task<IReadOnlyList<string>> GetUserRolesAsync(
        string user, CancellationToken cancellationToken = default)
    {
        var request = new AuthUserGetRequest { Name = Required(user) };
        return (await ReadAsync("UserGet", request, AuthUserGetResponse.Parser, cancellationToken)
            .ConfigureAwait(false)).Roles;
    }

    public Task GrantRoleAsync(string user, string role, CancellationToken cancellationToken = default) => ChangeAsync(
        "UserGrantRole", new AuthUserGrantRoleRequest { User = Required(user), Role = Required(role) },
        cancellationToken);

    public Task RevokeRoleAsync(string user, string role, CancellationToken cancellationToken = default) => ChangeAsync(
        "UserRevokeRole", new AuthUserRevokeRoleRequest { Name = Required(user), Role = Required(role) },
        cancellationToken);

    public Task AddRoleAsync(string role, CancellationToken cancellationToken = default) =>
        ChangeAsync("RoleAdd", new AuthRoleAddRequest { Name = Required(role) }, cancellationToken);

    /// <summary>Deletes a role and revokes it from all users.</summary>
    public Task DeleteRoleAsync(string role, CancellationToken cancellationToken = default) =>
        ChangeAsync("RoleDelete", new AuthRoleDeleteRequest { Role = Required(role) }, cancellationToken);

    public async Task<IReadOnlyList<string>> ListRolesAsync(CancellationToken cancellationToken = default) =>
        (await ReadAsync("RoleList", new AuthRoleListRequest(), AuthRoleListResponse.Parser, cancellationToken)
            .ConfigureAwait(false)).Roles;

    /// <summary>Returns a role's permissions. Users may read those of their own roles.</summary>
    public async Task<IReadOnlyList<RolePermission>> GetPermissionsAsync(
        string role, CancellationToken cancellationToken = default)
    {
        var request = new AuthRoleGetRequest { Role = Required(role) };
        var response = await ReadAsync("RoleGet", request, AuthRoleGetResponse.Parser, cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Perm.Select(permission => new RolePermission(
            (PermissionType)permission.PermType,
            permission.Key.IsEmpty ? KeyRange.All : new KeyRange(permission.Key.Memory, permission.RangeEnd.Memory)))];
    }

    /// <summary>Adds a permission, or replaces the one with the same range.</summary>
    public Task GrantPermissionAsync(
        string role, PermissionType type, KeyRange range, CancellationToken cancellationToken = default)
    {
        var permission = new Permission
        {
            PermType = (Permission.Types.Type)type,
            Key = Messages.ToPb(range.From),
            RangeEnd = Messages.ToPb(range.End),
        };
        var request = new AuthRoleGrantPermissionRequest { Name = Required(role), Perm = permission };
        return ChangeAsync("RoleGrantPermission", request, cancellationToken);
    }

    /// <summary>Removes the permission with exactly this range, and ends the watches that depend on it.</summary>
    public Task RevokePermissionAsync(string role, KeyRange range, CancellationToken cancellationToken = default) =>
        ChangeAsync(
        "RoleRevokePermission",
        new AuthRoleRevokePermissionRequest
        {
            Role = Required(role),
            Key = Messages.ToPb(range.From),
            RangeEnd = Messages.ToPb(range.End),
        },
        cancellationToken);

    private static string Required(string text, [CallerArgumentExpression(nameof(text))] string? name = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(text, name);
        return text;
    }

    private Task<T> ReadAsync<T>(
        string method, IMessage request, MessageParser<T> parser, CancellationToken cancellationToken)
        where T : class, IMessage<T> =>
        _invoker.ReadAsync(
            new GrpcMethod<T>(EtcdMethods.Auth, method, parser), request, timeout: null, cancellationToken);

    /// <summary>
    /// Sends a request that changes authentication settings, users or roles. The responses to all such requests contain
    /// only a header, so one parser can read them all.
    /// </summary>
    private Task<AuthEnableResponse> ChangeAsync(
        string method, IMessage request, CancellationToken cancellationToken) =>
        _invoker.RepeatableAsync<AuthEnableResponse>(
            new(EtcdMethods.Auth, method, AuthEnableResponse.Parser), request, timeout: null, cancellationToken);
}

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
    public async Task<AuthStatus> GetStatusAsync(CancellationToken cancel = default)
    {
        var status = await ReadAsync("AuthStatus", new AuthStatusRequest(), AuthStatusResponse.Parser, cancel)
            .ConfigureAwait(false);
        return new AuthStatus(status.Enabled, (long)status.AuthRevision);
    }

    /// <summary>Enables authentication. The user <c>root</c> must exist, and is granted the role <c>root</c>.</summary>
    public async Task EnableAsync(CancellationToken cancel = default)
    {
        if (!(await GetUserRolesAsync(Root, cancel).ConfigureAwait(false)).Contains(Root))
        {
            if (!(await ListRolesAsync(cancel).ConfigureAwait(false)).Contains(Root))
            {
                await AddRoleAsync(Root, cancel).ConfigureAwait(false);
            }

            await GrantRoleAsync(Root, Root, cancel).ConfigureAwait(false);
        }

        await ChangeAsync("AuthEnable", new AuthEnableRequest(), cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Disables authentication, so anybody who can connect has full access. Users and roles are kept.
    /// </summary>
    public Task DisableAsync(CancellationToken cancel = default) =>
        ChangeAsync("AuthDisable", new AuthDisableRequest(), cancel);

    /// <summary>Adds a user without roles.</summary>
    /// <param name="password">At most 72 bytes of UTF-8; null for a user who only has a client certificate.</param>
    public Task AddUserAsync(string user, string? password, CancellationToken cancel = default) => ChangeAsync(
        "UserAdd",
        new AuthUserAddRequest
        {
            Name = Required(user),
            Password = password is null ? "" : Required(password),
            Options = new UserAddOptions { NoPassword = password is null },
        },
        cancel);

    public Task DeleteUserAsync(string user, CancellationToken cancel = default) =>
        ChangeAsync("UserDelete", new AuthUserDeleteRequest { Name = Required(user) }, cancel);

    /// <summary>
    /// Changes a password and revokes the user's tokens, so clients with the old password lose access.
    /// </summary>
    public Task ChangePasswordAsync(string user, string password, CancellationToken cancel = default) => ChangeAsync(
        "UserChangePassword",
        new AuthUserChangePasswordRequest { Name = Required(user), Password = Required(password) }, cancel);

    public async Task<IReadOnlyList<string>> ListUsersAsync(CancellationToken cancel = default) =>
        (await ReadAsync("UserList", new AuthUserListRequest(), AuthUserListResponse.Parser, cancel)
            .ConfigureAwait(false)).Users;

    /// <summary>Returns a user's roles. Users may read their own.</summary>
    public async Task<IReadOnlyList<string>> GetUserRolesAsync(string user, CancellationToken cancel = default)
    {
        var request = new AuthUserGetRequest { Name = Required(user) };
        return (await ReadAsync("UserGet", request, AuthUserGetResponse.Parser, cancel).ConfigureAwait(false)).Roles;
    }

    public Task GrantRoleAsync(string user, string role, CancellationToken cancel = default) => ChangeAsync(
        "UserGrantRole", new AuthUserGrantRoleRequest { User = Required(user), Role = Required(role) }, cancel);

    public Task RevokeRoleAsync(string user, string role, CancellationToken cancel = default) => ChangeAsync(
        "UserRevokeRole", new AuthUserRevokeRoleRequest { Name = Required(user), Role = Required(role) }, cancel);

    public Task AddRoleAsync(string role, CancellationToken cancel = default) =>
        ChangeAsync("RoleAdd", new AuthRoleAddRequest { Name = Required(role) }, cancel);

    /// <summary>Deletes a role and revokes it from all users.</summary>
    public Task DeleteRoleAsync(string role, CancellationToken cancel = default) =>
        ChangeAsync("RoleDelete", new AuthRoleDeleteRequest { Role = Required(role) }, cancel);

    public async Task<IReadOnlyList<string>> ListRolesAsync(CancellationToken cancel = default) =>
        (await ReadAsync("RoleList", new AuthRoleListRequest(), AuthRoleListResponse.Parser, cancel)
            .ConfigureAwait(false)).Roles;

    /// <summary>Returns a role's permissions. Users may read those of their own roles.</summary>
    public async Task<IReadOnlyList<RolePermission>> GetPermissionsAsync(
        string role, CancellationToken cancel = default)
    {
        var request = new AuthRoleGetRequest { Role = Required(role) };
        var response = await ReadAsync("RoleGet", request, AuthRoleGetResponse.Parser, cancel).ConfigureAwait(false);
        return [.. response.Perm.Select(permission => new RolePermission(
            (PermissionType)permission.PermType,
            permission.Key.IsEmpty ? KeyRange.All : new KeyRange(permission.Key.Memory, permission.RangeEnd.Memory)))];
    }

    /// <summary>Adds a permission, or replaces the one with the same range.</summary>
    public Task GrantPermissionAsync(
        string role, PermissionType type, KeyRange range, CancellationToken cancel = default)
    {
        var permission = new Permission
        {
            PermType = (Permission.Types.Type)type,
            Key = Messages.ToPb(range.From),
            RangeEnd = Messages.ToPb(range.End),
        };
        var request = new AuthRoleGrantPermissionRequest { Name = Required(role), Perm = permission };
        return ChangeAsync("RoleGrantPermission", request, cancel);
    }

    /// <summary>Removes the permission with exactly this range, and ends the watches that depend on it.</summary>
    public Task RevokePermissionAsync(string role, KeyRange range, CancellationToken cancel = default) => ChangeAsync(
        "RoleRevokePermission",
        new AuthRoleRevokePermissionRequest
        {
            Role = Required(role),
            Key = Messages.ToPb(range.From),
            RangeEnd = Messages.ToPb(range.End),
        },
        cancel);

    private static string Required(string text, [CallerArgumentExpression(nameof(text))] string? name = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(text, name);
        return text;
    }

    private Task<T> ReadAsync<T>(string method, IMessage request, MessageParser<T> parser, CancellationToken cancel)
        where T : class, IMessage<T> =>
        _invoker.ReadAsync(new GrpcMethod<T>(EtcdMethods.Auth, method, parser), request, timeout: null, cancel);

    /// <summary>
    /// Sends a request that changes authentication settings, users or roles. The responses to all such requests contain
    /// only a header, so one parser can read them all.
    /// </summary>
    private Task<AuthEnableResponse> ChangeAsync(string method, IMessage request, CancellationToken cancel) =>
        _invoker.RepeatableAsync<AuthEnableResponse>(
            new(EtcdMethods.Auth, method, AuthEnableResponse.Parser), request, timeout: null, cancel);
}

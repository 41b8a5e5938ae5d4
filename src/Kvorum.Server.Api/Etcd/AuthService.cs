using System.Buffers.Text;
using System.Text;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's Auth service. Passwords are hashed on the node that receives them and never enter the log.</summary>
internal sealed class AuthService(EtcdNode node)
{
    private const string Name = "etcdserverpb.Auth";

    private V3.ResponseHeader Header => node.Header(node.Revision);

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "AuthStatus", Need.Leader, V3.AuthStatusRequest.Parser, StatusAsync),
        GrpcMethod.Unary(Name, "Authenticate", Need.Passwords, V3.AuthenticateRequest.Parser, AuthenticateAsync),
        GrpcMethod.Unary(Name, "UserAdd", Need.Leader, V3.AuthUserAddRequest.Parser, AddUserAsync),
        GrpcMethod.Unary(
            Name, "UserGet", Need.Leader, V3.AuthUserGetRequest.Parser, GetUserAsync, isRepeatedByGo: true),
        GrpcMethod.Unary(
            Name, "UserList", Need.Leader, V3.AuthUserListRequest.Parser, ListUsersAsync, isRepeatedByGo: true),
        GrpcMethod.Unary(
            Name, "UserChangePassword", Need.Leader, V3.AuthUserChangePasswordRequest.Parser, ChangePasswordAsync),
        GrpcMethod.Unary(
            Name, "RoleGet", Need.Leader, V3.AuthRoleGetRequest.Parser, GetRoleAsync, isRepeatedByGo: true),
        GrpcMethod.Unary(
            Name, "RoleList", Need.Leader, V3.AuthRoleListRequest.Parser, ListRolesAsync, isRepeatedByGo: true),
        GrpcMethod.Unary(Name, "AuthEnable", Need.Leader, V3.AuthEnableRequest.Parser, EnableAsync),
        Change("AuthDisable", V3.AuthDisableRequest.Parser, _ => new(AuthAction.Disable)),
        Change("UserDelete", V3.AuthUserDeleteRequest.Parser, r => new(AuthAction.DeleteUser) { User = r.Name }),
        Change(
            "UserGrantRole", V3.AuthUserGrantRoleRequest.Parser,
            r => new(AuthAction.GrantRole) { User = r.User, Role = r.Role }),
        Change(
            "UserRevokeRole", V3.AuthUserRevokeRoleRequest.Parser,
            r => new(AuthAction.RevokeRole) { User = r.Name, Role = r.Role }),
        Change(
            "RoleAdd", V3.AuthRoleAddRequest.Parser,
            r => new(AuthAction.AddRole) { Role = NewName(r.Name, CommandStatus.RoleEmpty) }),
        Change("RoleDelete", V3.AuthRoleDeleteRequest.Parser, r => new(AuthAction.DeleteRole) { Role = r.Role }),
        Change(
            "RoleGrantPermission", V3.AuthRoleGrantPermissionRequest.Parser,
            r => new(AuthAction.GrantPermission) { Role = r.Name, Permission = ToPermission(r.Perm) }),
        Change(
            "RoleRevokePermission", V3.AuthRoleRevokePermissionRequest.Parser,
            r => new(AuthAction.RevokePermission)
            {
                Role = r.Role,
                Permission = new KeyPermission(KeyAccess.Read, r.Key.Memory, r.RangeEnd.Memory),
            }),
    ];

    private GrpcMethod Change<TRequest>(string name, MessageParser<TRequest> parser, Func<TRequest, AuthChange> map)
        where TRequest : class, IMessage<TRequest> =>
        GrpcMethod.Unary(Name, name, Need.Leader, parser, (request, call) => ChangeAsync(map(request), call));

    /// <summary>
    /// Proposes a change of users or roles. The responses to all such changes hold only a header, so one message type
    /// can encode any of them.
    /// </summary>
    private async ValueTask<V3.AuthEnableResponse> ChangeAsync(AuthChange change, GrpcCall call)
    {
        // No users or roles can exist until the cluster version supports authentication. Until then, answer most
        // changes directly, because their outcome is already known. Only a request to add a user or role is proposed,
        // and that request requires the newer cluster version.
        var status = node.Status.RequiredVersion >= ClusterVersion.Authentication ? null : change.Action switch
        {
            AuthAction.AddUser or AuthAction.AddRole => (CommandStatus?)null,
            AuthAction.Disable => CommandStatus.Ok,
            AuthAction.Enable => CommandStatus.RootUserMissing,
            _ => change.User.Length > 0 ? CommandStatus.UserNotFound : CommandStatus.RoleNotFound,
        };
        EtcdErrors.Check(status ?? (await call.ProposeAsync(change).ConfigureAwait(false)).Status);
        return new V3.AuthEnableResponse { Header = Header };
    }

    private async ValueTask<V3.AuthEnableResponse> EnableAsync(V3.AuthEnableRequest request, GrpcCall call)
    {
        var options = node.Context.Options;
        if (!options.IsStartedAsEtcd && node.Context.AdmitsClientsAsPeers())
        {
            await call.Caller.CatchUpAuthAsync().ConfigureAwait(false);
            if (!call.Caller.Auth.IsEnabled)
            {
                throw EtcdErrors.Failed(options.Reword(
                    "kvorum: the peer port accepts any client's certificate, which would bypass authentication; on "
                    + $"every node, {SharedAuthority.Remedy}"));
            }
        }

        return await ChangeAsync(new(AuthAction.Enable), call).ConfigureAwait(false);
    }

    private async ValueTask<V3.AuthStatusResponse> StatusAsync(V3.AuthStatusRequest request, GrpcCall call)
    {
        await call.Caller.CatchUpAuthAsync().ConfigureAwait(false);
        var state = call.Caller.Auth;
        return new V3.AuthStatusResponse { Header = Header, Enabled = state.IsEnabled, AuthRevision = state.Revision };
    }

    private async ValueTask<V3.AuthenticateResponse> AuthenticateAsync(V3.AuthenticateRequest request, GrpcCall call) =>
        await call.Login.LogInAsync(request.Name, request.Password, isRevocable: false).ConfigureAwait(false)
            is { } token
            ? new V3.AuthenticateResponse { Header = Header, Token = token }
            : throw EtcdErrors.Of(CommandStatus.AuthNotEnabled);

    private async ValueTask<V3.AuthEnableResponse> AddUserAsync(V3.AuthUserAddRequest request, GrpcCall call)
    {
        var change = new AuthChange(AuthAction.AddUser)
        {
            User = NewName(request.Name, CommandStatus.UserEmpty),
            PasswordHash = request.Options is { NoPassword: true }
                ? null
                : await HashAsync(request.Password, request.HashedPassword, call).ConfigureAwait(false),
        };
        return await ChangeAsync(change, call).ConfigureAwait(false);
    }

    private async ValueTask<V3.AuthEnableResponse> ChangePasswordAsync(
        V3.AuthUserChangePasswordRequest request, GrpcCall call)
    {
        var change = new AuthChange(AuthAction.ChangePassword)
        {
            User = request.Name,
            PasswordHash = await HashAsync(request.Password, request.HashedPassword, call).ConfigureAwait(false),
        };
        return await ChangeAsync(change, call).ConfigureAwait(false);
    }

    private async ValueTask<V3.AuthUserGetResponse> GetUserAsync(V3.AuthUserGetRequest request, GrpcCall call)
    {
        var state = await ReadAsync(call, caller => caller.Name == request.Name).ConfigureAwait(false);
        var user = state.FindUser(request.Name) ?? throw EtcdErrors.Of(CommandStatus.UserNotFound);
        return new V3.AuthUserGetResponse { Header = Header, Roles = { user.Roles } };
    }

    private async ValueTask<V3.AuthRoleGetResponse> GetRoleAsync(V3.AuthRoleGetRequest request, GrpcCall call)
    {
        var state = await ReadAsync(call, caller => caller.Roles.Contains(request.Role)).ConfigureAwait(false);
        var role = state.FindRole(request.Role) ?? throw EtcdErrors.Of(CommandStatus.RoleNotFound);
        return new V3.AuthRoleGetResponse { Header = Header, Perm = { role.Permissions.Select(ToPb) } };
    }

    private async ValueTask<V3.AuthUserListResponse> ListUsersAsync(V3.AuthUserListRequest request, GrpcCall call)
    {
        var state = await ReadAsync(call, _ => false).ConfigureAwait(false);
        return new V3.AuthUserListResponse { Header = Header, Users = { state.Users.Select(user => user.Name) } };
    }

    private async ValueTask<V3.AuthRoleListResponse> ListRolesAsync(V3.AuthRoleListRequest request, GrpcCall call)
    {
        var state = await ReadAsync(call, _ => false).ConfigureAwait(false);
        return new V3.AuthRoleListResponse { Header = Header, Roles = { state.Roles.Select(role => role.Name) } };
    }

    /// <summary>
    /// Reads users and roles linearizably. Only root may do so, or a user who asks about their own account or roles.
    /// </summary>
    private static async Task<AuthState> ReadAsync(GrpcCall call, Func<AuthUser, bool> isOwn)
    {
        call.RefuseIfWithdrawn();
        await call.Caller.CatchUpAuthAsync().ConfigureAwait(false);
        var state = call.Caller.Auth;
        await call.Caller.RequireAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
        var rule = call.Caller.User is { } user && isOwn(user) ? Access.User : Access.Root;
        await call.Caller.RequireAsync(new AccessRequirement(rule)).ConfigureAwait(false);
        return state;
    }

    private static string NewName(string name, CommandStatus ifEmpty) => name.Length == 0 ? throw EtcdErrors.Of(ifEmpty)
        : AuthLimits.CheckName(name) is { } problem ? throw new ArgumentException($"kvorum: {problem}")
        : name;

    private static Task<string> HashAsync(string password, string hashed, GrpcCall call)
    {
        if (password.Length > 0)
        {
            return call.Login.HashPasswordAsync(password);
        }

        if (hashed.Length == 0)
        {
            // Store an empty hash, which no password matches. Do not store null: null means that the user was created
            // with no_password, and a password could then not be set later.
            return Task.FromResult("");
        }

        var hash = Base64.IsValid(hashed) ? Encoding.UTF8.GetString(Convert.FromBase64String(hashed)) : "";
        return Passwords.HashFormat().IsMatch(hash)
            ? Task.FromResult(hash)
            : throw new ArgumentException("kvorum: hashedPassword: expected a bcrypt hash in base64");
    }

    private static KeyPermission ToPermission(V3.Permission? given) =>
        given is null ? throw EtcdErrors.Of(CommandStatus.PermissionMissing)
        : !Enum.IsDefined(given.PermType) ? throw EtcdErrors.Of(CommandStatus.InvalidAuthChange)
        : new KeyPermission((KeyAccess)(given.PermType + 1), given.Key.Memory, given.RangeEnd.Memory);

    private static V3.Permission ToPb(KeyPermission permission) => new()
    {
        PermType = (V3.Permission.Types.Type)(permission.Access - 1),
        Key = UnsafeByteOperations.UnsafeWrap(permission.Key),
        RangeEnd = UnsafeByteOperations.UnsafeWrap(permission.End),
    };
}

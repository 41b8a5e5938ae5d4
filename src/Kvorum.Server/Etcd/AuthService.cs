using Kvorum.Protocol.Grpc;
using Kvorum.Server.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>
/// etcd's Auth service as it answers while there are no users and no roles, which is all there is so far: nobody can be
/// added, so authentication cannot be enabled.
/// </summary>
internal sealed class AuthService(EtcdNode node)
{
    private const string Name = "etcdserverpb.Auth";
    private const string NoUserText = "etcdserver: user name not found";
    private const string NoRoleText = "etcdserver: role name not found";

    /// <summary>What etcd counts changes of users and roles from.</summary>
    private const ulong FirstRevision = 1;

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "AuthEnable", V3.AuthEnableRequest.Parser, Enable),
        GrpcMethod.Unary(Name, "AuthDisable", V3.AuthDisableRequest.Parser, Disable),
        GrpcMethod.Unary(Name, "AuthStatus", V3.AuthStatusRequest.Parser, Status),
        GrpcMethod.Unary(Name, "Authenticate", V3.AuthenticateRequest.Parser, Authenticate),
        GrpcMethod.Unary(Name, "UserAdd", V3.AuthUserAddRequest.Parser, AddUser),
        GrpcMethod.Unary(
            Name, "UserGet", V3.AuthUserGetRequest.Parser, NoUser<V3.AuthUserGetRequest, V3.AuthUserGetResponse>),
        GrpcMethod.Unary(Name, "UserList", V3.AuthUserListRequest.Parser, ListUsers),
        GrpcMethod.Unary(
            Name, "UserDelete", V3.AuthUserDeleteRequest.Parser,
            NoUser<V3.AuthUserDeleteRequest, V3.AuthUserDeleteResponse>),
        GrpcMethod.Unary(
            Name, "UserChangePassword", V3.AuthUserChangePasswordRequest.Parser,
            NoUser<V3.AuthUserChangePasswordRequest, V3.AuthUserChangePasswordResponse>),
        GrpcMethod.Unary(
            Name, "UserGrantRole", V3.AuthUserGrantRoleRequest.Parser,
            NoUser<V3.AuthUserGrantRoleRequest, V3.AuthUserGrantRoleResponse>),
        GrpcMethod.Unary(
            Name, "UserRevokeRole", V3.AuthUserRevokeRoleRequest.Parser,
            NoUser<V3.AuthUserRevokeRoleRequest, V3.AuthUserRevokeRoleResponse>),
        GrpcMethod.Unary(Name, "RoleAdd", V3.AuthRoleAddRequest.Parser, AddRole),
        GrpcMethod.Unary(
            Name, "RoleGet", V3.AuthRoleGetRequest.Parser, NoRole<V3.AuthRoleGetRequest, V3.AuthRoleGetResponse>),
        GrpcMethod.Unary(Name, "RoleList", V3.AuthRoleListRequest.Parser, ListRoles),
        GrpcMethod.Unary(
            Name, "RoleDelete", V3.AuthRoleDeleteRequest.Parser,
            NoRole<V3.AuthRoleDeleteRequest, V3.AuthRoleDeleteResponse>),
        GrpcMethod.Unary(
            Name, "RoleGrantPermission", V3.AuthRoleGrantPermissionRequest.Parser,
            NoRole<V3.AuthRoleGrantPermissionRequest, V3.AuthRoleGrantPermissionResponse>),
        GrpcMethod.Unary(
            Name, "RoleRevokePermission", V3.AuthRoleRevokePermissionRequest.Parser,
            NoRole<V3.AuthRoleRevokePermissionRequest, V3.AuthRoleRevokePermissionResponse>),
    ];

    private static ValueTask<V3.AuthEnableResponse> Enable(V3.AuthEnableRequest request, GrpcCall call) =>
        throw EtcdErrors.Failed("etcdserver: root user does not exist");

    private ValueTask<V3.AuthDisableResponse> Disable(V3.AuthDisableRequest request, GrpcCall call) =>
        new(new V3.AuthDisableResponse { Header = Header() });

    private ValueTask<V3.AuthStatusResponse> Status(V3.AuthStatusRequest request, GrpcCall call) =>
        new(new V3.AuthStatusResponse { Header = Header(), AuthRevision = FirstRevision });

    private static ValueTask<V3.AuthenticateResponse> Authenticate(V3.AuthenticateRequest request, GrpcCall call) =>
        throw EtcdErrors.Failed("etcdserver: authentication is not enabled");

    private static ValueTask<V3.AuthUserAddResponse> AddUser(V3.AuthUserAddRequest request, GrpcCall call) =>
        throw (request.Name.Length == 0
            ? new GrpcException(GrpcStatusCode.InvalidArgument, "etcdserver: user name is empty")
            : EtcdErrors.NotYet("users cannot be added"));

    private static ValueTask<V3.AuthRoleAddResponse> AddRole(V3.AuthRoleAddRequest request, GrpcCall call) =>
        throw (request.Name.Length == 0
            ? new GrpcException(GrpcStatusCode.InvalidArgument, "etcdserver: role name is empty")
            : EtcdErrors.NotYet("roles cannot be added"));

    private ValueTask<V3.AuthUserListResponse> ListUsers(V3.AuthUserListRequest request, GrpcCall call) =>
        new(new V3.AuthUserListResponse { Header = Header() });

    private ValueTask<V3.AuthRoleListResponse> ListRoles(V3.AuthRoleListRequest request, GrpcCall call) =>
        new(new V3.AuthRoleListResponse { Header = Header() });

    private static ValueTask<TResponse> NoUser<TRequest, TResponse>(TRequest request, GrpcCall call) =>
        throw EtcdErrors.Failed(NoUserText);

    private static ValueTask<TResponse> NoRole<TRequest, TResponse>(TRequest request, GrpcCall call) =>
        throw EtcdErrors.Failed(NoRoleText);

    private V3.ResponseHeader Header() => node.Header(node.Revision);
}

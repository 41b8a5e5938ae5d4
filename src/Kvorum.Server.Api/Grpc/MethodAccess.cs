using Kvorum.Server.Auth;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Defines who may call each gRPC method, directly or through the JSON gateway. Every method must be listed here.
/// </summary>
internal static class MethodAccess
{
    public static Access Of(string service, string name) => (service[(service.LastIndexOf('.') + 1)..], name) switch
    {
        ("Health", "Check" or "Watch") or ("ServerReflection", "ServerReflectionInfo") => Access.Open,
        // As in etcd, anyone may open the stream, and access is checked for each watcher.
        ("Watch", "Watch") => Access.Open,
        ("KV", "Range" or "RangeStream" or "Put" or "DeleteRange" or "Txn") => Access.User,
        ("KV", "Compact") => Access.Root,
        ("Lease", "LeaseGrant" or "LeaseRevoke" or "LeaseKeepAlive" or "LeaseTimeToLive" or "LeaseLeases") =>
            Access.User,
        ("Lock", "Lock" or "Unlock") => Access.User,
        ("Election", "Campaign" or "Proclaim" or "Leader" or "Observe" or "Resign") => Access.User,
        ("Cluster", "MemberList") or ("Maintenance", "Status") => Access.Status,
        ("Cluster", "MemberUpdate") => Access.Member,
        ("Cluster", "MemberAdd" or "MemberRemove" or "MemberPromote") => Access.Root,
        ("Maintenance", "Alarm") => Access.User,
        ("Maintenance", "Defragment" or "Hash" or "HashKV" or "Snapshot" or "MoveLeader" or "Downgrade") => Access.Root,
        ("Auth", "AuthStatus" or "Authenticate") => Access.Open,
        ("Auth", "UserGet" or "RoleGet") => Access.User,
        ("Auth", _) => Access.Root,
        _ => throw new InvalidOperationException($"{service}/{name} has no access rule."),
    };
}

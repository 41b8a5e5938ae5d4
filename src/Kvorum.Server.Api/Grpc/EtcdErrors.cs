using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Maps failures to etcd's gRPC errors. The codes and texts are part of etcd's API, because clients match them.
/// </summary>
internal static class EtcdErrors
{
    public const string NoLeaderText = "etcdserver: no leader";

    /// <summary>
    /// The error text that, with status Unavailable, makes etcd's Go client retry a write on another endpoint. It does
    /// not do so for other errors.
    /// </summary>
    public const string RetryWriteText = "there is no connection available";

    private const string TooManyRequestsText = "etcdserver: too many requests";
    private const string SpaceExceededText = "etcdserver: mvcc: database space exceeded";
    private const string ClusterCorruptText = "etcdserver: corrupt cluster";

    public static GrpcException EmptyKey() => Invalid("etcdserver: key is not provided");

    public static GrpcException KeyNotFound() => Invalid("etcdserver: key not found");

    public static GrpcException ValueProvided() => Invalid("etcdserver: value is provided");

    public static GrpcException LeaseProvided() => Invalid("etcdserver: lease is provided");

    public static GrpcException InvalidSort() => Invalid("etcdserver: invalid sort option");

    public static GrpcException TooManyOperations() => Invalid("etcdserver: too many operations in txn request");

    /// <summary>etcd has no such limit, and therefore no text for it.</summary>
    public static GrpcException NestedTooDeeply() =>
        Invalid($"transaction: expected at most {Kv.Txn.DepthMax} levels, found more");

    public static GrpcException DuplicateKey() => Invalid("etcdserver: duplicate key given in txn request");

    public static GrpcException RequestTooLarge() => Invalid("etcdserver: request is too large");

    public static GrpcException Compacted() =>
        new(GrpcStatusCode.OutOfRange, "etcdserver: mvcc: required revision has been compacted");

    public static GrpcException SpaceExceeded() => new(GrpcStatusCode.ResourceExhausted, SpaceExceededText);

    public static GrpcException ClusterCorrupt() => new(GrpcStatusCode.DataLoss, ClusterCorruptText);

    public static GrpcException FutureRevision() =>
        new(GrpcStatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision");

    public static GrpcException LeaseNotFound() =>
        new(GrpcStatusCode.NotFound, "etcdserver: requested lease not found");

    public static GrpcException NoLeader() => new(GrpcStatusCode.Unavailable, NoLeaderText);

    public static GrpcException ServerStopped() => new(GrpcStatusCode.Unavailable, "etcdserver: server stopped");

    public static GrpcException QuorumInDanger() =>
        Failed("etcdserver: re-configuration failed due to not enough started members");

    public static GrpcException Unhealthy() => new(GrpcStatusCode.Unavailable, "etcdserver: unhealthy cluster");

    public static GrpcException Failed(string text) => new(GrpcStatusCode.FailedPrecondition, text);

    public static GrpcException Unknown(string text) => new(GrpcStatusCode.Unknown, text);

    /// <summary>
    /// The error for an overloaded watch stream. It is Unavailable, because clients treat ResourceExhausted as final.
    /// </summary>
    public static GrpcException ResumeWatch(OverloadedException overload)
    {
        var cause = overload.Resource is LoadResource.Connections
            ? "the memory for watchers is not free yet"
            : "too many events are queued for watchers";
        return new(GrpcStatusCode.Unavailable, $"kvorum: {cause}; resume from the last event received", overload);
    }

    /// <summary>
    /// Returns the error for a watch whose credentials have become invalid. It fails the whole stream with Unavailable,
    /// so that clients log in again and resume. If only the watcher were cancelled, clients would not retry.
    /// </summary>
    public static GrpcException LogInAndResume(CallerRefusedException refused) =>
        new(GrpcStatusCode.Unavailable, StatusOf(refused).Detail);

    /// <summary>
    /// Throws the error for a command's or query's status, unless it is <see cref="CommandStatus.Ok"/>.
    /// </summary>
    public static void Check(CommandStatus status)
    {
        if (status is not CommandStatus.Ok)
        {
            throw Of(status);
        }
    }

    /// <summary>
    /// Maps a failure to a gRPC status, taking into account how etcd's clients react to it for this method.
    /// </summary>
    /// <remarks>
    /// etcd's Go client resumes a watch after Unavailable, unless the error text is exactly <see cref="NoLeaderText"/>.
    /// That text also makes it stop the lease keep-alives of callers that require a leader (client/v3: watch.go,
    /// lease.go). So this method uses a different text wherever the client should resume.
    /// </remarks>
    public static (GrpcStatusCode Code, string Detail) StatusOf(
        Exception failure, GrpcMethod method, GrpcCall? call) => (call?.EndReason ?? failure) switch
        {
            OverloadedException when call is { IsApplied: true } =>
                (GrpcStatusCode.Unavailable, "kvorum: overloaded after a part of the call was applied"),
            OverloadedException when method.IsWatch && call is { IsJson: false } =>
                (GrpcStatusCode.Unavailable, TooManyRequestsText),
            OverloadedException { Cause: not null } when call is { Referral: not null } =>
                (GrpcStatusCode.Unavailable, "kvorum: the node is busy"),
            ReferredException when method.IsStreaming =>
                (GrpcStatusCode.Unavailable, $"kvorum: {failure.Message}"),
            NoLeaderException or AuthUnknownException when call is not null && MustResume(method, call) =>
                (GrpcStatusCode.Unavailable, $"kvorum: no leader has updated this node yet. {failure.Message}"),
            var reason => StatusOf(reason),
        };

    /// <summary>Maps a failure to a gRPC status.</summary>
    public static (GrpcStatusCode Code, string Detail) StatusOf(Exception failure) => failure switch
    {
        GrpcException grpc => (grpc.Code, grpc.Detail),
        CallerRefusedException refused => StatusOf(Of(refused.Refusal)),
        NoLeaderException or AuthUnknownException or ReferredException =>
            (GrpcStatusCode.Unavailable, NoLeaderText),
        OverloadedException => (GrpcStatusCode.ResourceExhausted, TooManyRequestsText),
        QuotaExceededException quota => (GrpcStatusCode.ResourceExhausted, TextOf(quota.Excess)),
        ExceedsBudgetException => (GrpcStatusCode.ResourceExhausted, $"kvorum: {failure.Message}"),
        ClusterVersionException or MigratingException =>
            (GrpcStatusCode.FailedPrecondition, $"kvorum: {failure.Message}"),
        DiskFullException => (GrpcStatusCode.ResourceExhausted, SpaceExceededText),
        ClusterCorruptException => (GrpcStatusCode.DataLoss, ClusterCorruptText),
        ProposalDroppedException => (GrpcStatusCode.Unavailable, "etcdserver: leader changed"),
        OutcomeUnknownException => (GrpcStatusCode.Unavailable, "etcdserver: request timed out"),
        OutOfMemoryException => (GrpcStatusCode.Unavailable, "kvorum: out of memory; the outcome is unknown"),
        ReadTimeoutException => (GrpcStatusCode.Unavailable, "etcdserver: request timed out"),
        NodeImpairedException or WithdrawnException => (GrpcStatusCode.Unavailable, $"kvorum: {failure.Message}"),
        NodeStoppedException => (GrpcStatusCode.Unavailable, "etcdserver: server stopped"),
        ArgumentException argument => (
            GrpcStatusCode.InvalidArgument,
            argument.Message.Replace($" (Parameter '{argument.ParamName}')", "", StringComparison.Ordinal)),
        OperationCanceledException => (GrpcStatusCode.Canceled, "etcdserver: request canceled"),
        Microsoft.AspNetCore.Http.BadHttpRequestException { StatusCode: 413 } => StatusOf(RequestTooLarge()),
        Microsoft.AspNetCore.Http.BadHttpRequestException => (GrpcStatusCode.Internal, "The request ended early."),
        _ => (GrpcStatusCode.Internal, "Unexpected failure; see the node's log."),
    };

    /// <summary>
    /// Formats a refusal like a Go gRPC error, because clients match that exact text in a watch's cancel reason.
    /// </summary>
    public static string CancelReasonOf(CallerRefusedException refused)
    {
        var (code, detail) = StatusOf(refused);
        return $"rpc error: code = {code} desc = {detail}";
    }

    private static bool MustResume(GrpcMethod method, GrpcCall call) => method.IsWatch
        ? call.HasLeader || !call.RequiresLeader
        : method.Use is MemoryUse.Renewals
            && (call.HasLeader || call is { IsGoClient: true, RequiresLeader: false, IsNodeWarmingUp: true });

    /// <summary>
    /// Returns the error text for an exceeded quota. Its prefix must not change, because released clients match it.
    /// etcd's "too many requests" text is appended only for the request rate limit, because only that error is
    /// transient.
    /// </summary>
    private static string TextOf(QuotaExcess excess) =>
        $"kvorum: quota exceeded: {excess}"
        + (excess.Resource is QuotaResource.RequestsPerSecond ? $"; {TooManyRequestsText}" : "");

    private static GrpcException Of(Refusal refusal) => refusal switch
    {
        Refusal.NoCredentials => Of(CommandStatus.UserEmpty),

        // The message must end with etcd's error text, because released clients recognize this error by that text.
        Refusal.AuthRequired => Invalid($"kvorum: {KvorumMetadata.AuthRequired} {Of(CommandStatus.UserEmpty).Detail}"),
        Refusal.InvalidToken => new(GrpcStatusCode.Unauthenticated, "etcdserver: invalid auth token"),
        Refusal.WrongPassword => Invalid("etcdserver: authentication failed, invalid user ID or password"),
        Refusal.CredentialsChanged => Invalid("etcdserver: revision of auth store is old"),
        Refusal.TooManyLogins => new(GrpcStatusCode.ResourceExhausted, TooManyRequestsText),
        _ => new(GrpcStatusCode.PermissionDenied, "etcdserver: permission denied"),
    };

    public static GrpcException Of(CommandStatus status) => status switch
    {
        CommandStatus.RootUserMissing => Failed("etcdserver: root user does not exist"),
        CommandStatus.RootRoleMissing => Failed("etcdserver: root user does not have root role"),
        CommandStatus.UserExists => Failed("etcdserver: user name already exists"),
        CommandStatus.UserEmpty => Invalid("etcdserver: user name is empty"),
        CommandStatus.UserNotFound => Failed("etcdserver: user name not found"),
        CommandStatus.RoleExists => Failed("etcdserver: role name already exists"),
        CommandStatus.RoleNotFound => Failed("etcdserver: role name not found"),
        CommandStatus.RoleEmpty => Invalid("etcdserver: role name is empty"),
        CommandStatus.PermissionMissing => Invalid("etcdserver: permission not given"),
        CommandStatus.RoleNotGranted => Failed("etcdserver: role is not granted to the user"),
        CommandStatus.PermissionNotGranted => Failed("etcdserver: permission is not granted to the role"),
        CommandStatus.AuthNotEnabled => Failed("etcdserver: authentication is not enabled"),
        CommandStatus.InvalidAuthChange => Invalid("etcdserver: invalid auth management"),
        CommandStatus.AuthLimitExceeded => new GrpcException(
            GrpcStatusCode.ResourceExhausted,
            "kvorum: too many users, roles or permissions, so nothing was changed; delete some first"),
        CommandStatus.Migrating => Failed($"kvorum: {new MigratingException().Message}"),
        CommandStatus.Compacted => Compacted(),
        CommandStatus.FutureRevision => FutureRevision(),
        CommandStatus.DuplicateKey => DuplicateKey(),
        CommandStatus.KeyNotFound => KeyNotFound(),
        CommandStatus.LeaseNotFound => LeaseNotFound(),
        CommandStatus.LeaseExists => new GrpcException(
            GrpcStatusCode.FailedPrecondition, "etcdserver: lease already exists"),
        CommandStatus.SpaceExceeded => SpaceExceeded(),
        CommandStatus.ResponseTooLarge => new GrpcException(
            GrpcStatusCode.ResourceExhausted, $"kvorum: {OversizedResponse.Refused}"),
        CommandStatus.DeleteTooLarge => new GrpcException(
            GrpcStatusCode.ResourceExhausted, $"kvorum: {OversizedResponse.DeleteRefused}"),
        CommandStatus.ClusterCorrupt => ClusterCorrupt(),
        CommandStatus.TooManyLeases or CommandStatus.TooManyAlarms => new GrpcException(
            GrpcStatusCode.ResourceExhausted, TooManyRequestsText),
        CommandStatus.UnknownSession => new GrpcException(
            GrpcStatusCode.FailedPrecondition,
            $"{KvorumMetadata.UnknownSession}: it expired or never existed; open a new one"),
        CommandStatus.SequenceTooOld => new GrpcException(
            GrpcStatusCode.FailedPrecondition,
            $"{KvorumMetadata.SequenceRefused} too old: the request was applied once, and its response was discarded"),
        CommandStatus.SequenceReused => new GrpcException(
            GrpcStatusCode.FailedPrecondition,
            $"{KvorumMetadata.SequenceRefused} reused: a different request already used this number"),
        _ => new GrpcException(GrpcStatusCode.Internal, $"kvorum: unexpected status {status}"),
    };

    private static GrpcException Invalid(string text) => new(GrpcStatusCode.InvalidArgument, text);
}

namespace Kvorum.Protocol.Grpc;

/// <summary>
/// The gRPC metadata and error texts that Kvorum uses in addition to etcd's messages (docs/etcd-compatibility.md).
/// </summary>
public static class KvorumMetadata
{
    /// <summary>
    /// The client's session id. A write with this header and <see cref="Sequence"/> takes effect once, however often it
    /// is sent.
    /// </summary>
    public const string Session = "kvorum-session";

    public const string Sequence = "kvorum-sequence";

    /// <summary>
    /// A request header, set to "true" on a Range with a limit. The caller ignores the count, so the node does not scan
    /// the rest of the range.
    /// </summary>
    /// <remarks>
    /// Together with <see cref="Hints"/>, it marks the request as a page of a scan, which is limited to 16 MiB.
    /// </remarks>
    public const string SkipCount = "kvorum-skip-count";

    /// <summary>
    /// A TTL in seconds on a Put: the key gets its own lease, and the request's lease fields are ignored. The client
    /// sets both lease and ignore_lease, so that a server without this feature refuses the put instead of storing the
    /// key permanently.
    /// </summary>
    public const string Ttl = "kvorum-ttl";

    /// <summary>
    /// A request header, set to "true" on the watch of an idle queue consumer. The node then sends no events, and ends
    /// the watch as compacted when the consumer should read the queue again. A server without this feature sends the
    /// events.
    /// </summary>
    public const string IdleConsumer = "kvorum-idle-consumer";

    /// <summary>
    /// A request header that asks for the response headers <see cref="Leader"/>, <see cref="Incarnations"/> and
    /// <see cref="Migrated"/>.
    /// </summary>
    /// <remarks>
    /// Its value is "2" if the client sends <see cref="SkipCount"/> with every page of a scan, and "1" otherwise.
    /// </remarks>
    public const string Hints = "kvorum-hints";

    /// <summary>In a response from a node that is not the leader: the leader's URL.</summary>
    public const string Leader = "kvorum-leader";

    /// <summary>
    /// A response header of voting members: "MEMBER=TAG,..." for each member that the node knows. A member's tag
    /// changes when its data directory is replaced.
    /// </summary>
    public const string Incarnations = "kvorum-incarnations";

    /// <summary>
    /// A response header of a cluster that was migrated from another: "SOURCE@REVISION", with the source cluster's id
    /// and its last revision.
    /// </summary>
    public const string Migrated = "kvorum-migrated";

    /// <summary>"true" in the response to Snapshot: the file has all keys and leases, but no old revisions.</summary>
    public const string OmitsHistory = "kvorum-omits-history";

    /// <summary>
    /// In the response to a retryable failure: whether the call took effect, as <see cref="NoEffect"/> or "unknown".
    /// </summary>
    public const string Effect = "kvorum-effect";

    /// <summary>
    /// A response header with the actual cause of a failure. It is sent when the status text has to be one of the fixed
    /// messages that etcd's clients retry.
    /// </summary>
    public const string Reason = "kvorum-reason";

    /// <summary>The <see cref="Effect"/> of a call that certainly changed nothing.</summary>
    public const string NoEffect = "none";

    /// <summary>
    /// etcd's require-leader header. It fails a call if the node knows no leader, and a stream if it has had none for a
    /// while.
    /// </summary>
    public const string HasLeader = "hasleader";

    /// <summary>The error text of a node with --require-auth while authentication is off. Clients match it.</summary>
    public const string AuthRequired =
        "Authentication is not enabled, and this node refuses all clients until it is (--require-auth). Start one "
        + "member without that flag, and run 'kvorum auth enable' there.";

    /// <summary>The prefix of the error text for a command whose session is unknown.</summary>
    public const string UnknownSession = "kvorum: unknown session";

    /// <summary>
    /// The prefix of the error text for a sequence number that is too old or was used for another request.
    /// </summary>
    public const string SequenceRefused = "kvorum: sequence";

    /// <summary>Part of the error text when the cluster version is too low for <see cref="Ttl"/>.</summary>
    public const string TtlUnsupported = "time to live needs cluster version";
}

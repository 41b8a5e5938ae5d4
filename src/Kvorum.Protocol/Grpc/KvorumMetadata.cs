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
    /// A request header for a Range call with a limit. The value "true" says that the caller does not need the total
    /// number of keys, so the node can stop at the limit instead of counting the rest of the range.
    /// </summary>
    /// <remarks>
    /// If the request also has the <see cref="Hints"/> header, the node treats it as one page of a scan, and limits the
    /// page to 16 MiB.
    /// </remarks>
    public const string SkipCount = "kvorum-skip-count";

    /// <summary>
    /// A request header for a Put, with a TTL in seconds. The node creates a lease just for this key, and ignores the
    /// request's lease fields. The client nevertheless sets both <c>lease</c> and <c>ignore_lease</c>, an invalid
    /// combination, so that a server that does not know this header rejects the put instead of storing the key
    /// permanently.
    /// </summary>
    public const string Ttl = "kvorum-ttl";

    /// <summary>
    /// A request header, set to "true" on the watch of a queue consumer that is waiting for an item. The node then
    /// sends no events. Instead, it ends the watch with a "compacted" response when the consumer should read the queue
    /// again. A server that does not know this header sends the events as usual.
    /// </summary>
    public const string IdleConsumer = "kvorum-idle-consumer";

    /// <summary>
    /// A request header that asks for the response headers <see cref="Leader"/>, <see cref="Incarnations"/> and
    /// <see cref="Migrated"/>.
    /// </summary>
    /// <remarks>
    /// The client sends the value "2", because nodes up to 0.9 send smaller pages for "1". Later nodes ignore it.
    /// </remarks>
    public const string Hints = "kvorum-hints";

    /// <summary>In a response from a node that is not the leader: the leader's URL.</summary>
    public const string Leader = "kvorum-leader";

    /// <summary>
    /// A response header that voting members send. Its value is "MEMBER=TAG,...", with one pair for each member that
    /// the node knows. A member's tag changes when its data directory is replaced.
    /// </summary>
    public const string Incarnations = "kvorum-incarnations";

    /// <summary>
    /// A response header of a cluster that was migrated from another: "SOURCE@REVISION", with the source cluster's id
    /// and its last revision.
    /// </summary>
    public const string Migrated = "kvorum-migrated";

    /// <summary>
    /// A header of the Snapshot request. With the value "true", the node sends its own state without asking a quorum,
    /// so the file may lack acknowledged writes.
    /// </summary>
    public const string LocalSnapshot = "kvorum-local-snapshot";

    /// <summary>
    /// A header of the Snapshot response. It is "true" if the file has all current keys and leases, but no old
    /// revisions.
    /// </summary>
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
    /// etcd's require-leader request header. With it, a call fails if the node knows no leader, and an open stream ends
    /// once the node has had no leader for a while.
    /// </summary>
    public const string HasLeader = "hasleader";

    /// <summary>The error text of a node with --require-auth while authentication is off. Clients match it.</summary>
    public const string AuthRequired =
        "Authentication is not enabled, and this node refuses all clients until it is (--require-auth). Start one "
        + "member without that flag, and run 'kvorum auth enable' there.";

    /// <summary>The prefix of the error text for a command whose session is unknown.</summary>
    public const string UnknownSession = "kvorum: unknown session";

    /// <summary>
    /// The prefix of the error text for a write whose session sequence number is too old, or was already used for a
    /// different request.
    /// </summary>
    public const string SequenceRefused = "kvorum: sequence";

    /// <summary>Part of the error text when the cluster version is too low for <see cref="Ttl"/>.</summary>
    public const string TtlUnsupported = "time to live needs cluster version";
}

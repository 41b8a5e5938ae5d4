namespace Kvorum.Protocol.Grpc;

/// <summary>
/// What Kvorum's clients and nodes tell each other beside etcd's messages (docs/etcd-compatibility.md).
/// </summary>
public static class KvorumMetadata
{
    /// <summary>
    /// With <see cref="Sequence"/>: a write with these two takes effect once, however often it is sent.
    /// </summary>
    public const string Session = "kvorum-session";

    public const string Sequence = "kvorum-sequence";

    /// <summary>"true" on a Range with a limit: the caller ignores the count, so the rest is not scanned.</summary>
    /// <remarks>With <see cref="Hints"/> it marks a page of a scan, which ends at 16 MiB.</remarks>
    public const string SkipCount = "kvorum-skip-count";

    /// <summary>
    /// Seconds, on a Put: the key gets a lease of its own, and the request's lease fields are ignored. A client sets
    /// both fields, so that a server without this feature refuses the put instead of storing the key for good.
    /// </summary>
    public const string Ttl = "kvorum-ttl";

    /// <summary>
    /// "true" on the watch of a queue's idle consumer: it gets no events, and ends as compacted when the consumer
    /// should read the queue again. A server without this feature sends the events.
    /// </summary>
    public const string IdleConsumer = "kvorum-idle-consumer";

    /// <summary>Asks for <see cref="Leader"/>, <see cref="Incarnations"/> and <see cref="Migrated"/>.</summary>
    /// <remarks>"2" from a client that sends <see cref="SkipCount"/> with every page of a scan, else "1".</remarks>
    public const string Hints = "kvorum-hints";

    /// <summary>In an answer: the URL of the leader, when another node answers.</summary>
    public const string Leader = "kvorum-leader";

    /// <summary>
    /// In a voter's response: "MEMBER=TAG,..." for the members it has met. A tag changes with the data directory.
    /// </summary>
    public const string Incarnations = "kvorum-incarnations";

    /// <summary>After a migration: "SOURCE@REVISION", the source's cluster id and last revision.</summary>
    public const string Migrated = "kvorum-migrated";

    /// <summary>"true" in the response to Snapshot: the file has all keys and leases, but no old revisions.</summary>
    public const string OmitsHistory = "kvorum-omits-history";

    /// <summary>
    /// In the answer to a failed call that another attempt may better: <see cref="NoEffect"/>, or "unknown".
    /// </summary>
    public const string Effect = "kvorum-effect";

    /// <summary>The cause of a failure whose status text is fixed by what etcd's clients retry.</summary>
    public const string Reason = "kvorum-reason";

    /// <summary>The call surely had no effect.</summary>
    public const string NoEffect = "none";

    /// <summary>
    /// etcd's: ends a call on a node that knows no leader, and a stream on one that has heard of none for a while.
    /// </summary>
    public const string HasLeader = "hasleader";

    /// <summary>Why a node refuses every client while authentication is off. Clients look for this text.</summary>
    public const string AuthRequired =
        "Authentication is not enabled, and this node refuses all clients until it is (--require-auth). Start one "
        + "member without that flag, and run 'kvorum auth enable' there.";

    /// <summary>How the refusal of a command begins whose session nobody knows.</summary>
    public const string UnknownSession = "kvorum: unknown session";

    /// <summary>How the refusal of a sequence number begins that is too old, or was used for another request.</summary>
    public const string SequenceRefused = "kvorum: sequence";

    /// <summary>Part of the refusal of <see cref="Ttl"/> by a cluster whose version is too low.</summary>
    public const string TtlUnsupported = "time to live needs cluster version";
}

namespace Kvorum.Simulator;

/// <summary>How a client's operation ended.</summary>
public enum OperationOutcome
{
    /// <summary>The client received a response, and the steps hold the observed results.</summary>
    Done = 0,

    /// <summary>The operation definitely had no effect, so no client may observe it.</summary>
    NoEffect = 1,

    /// <summary>
    /// The operation timed out, or lost its connection or node. It may take effect at any time after its invocation.
    /// </summary>
    Unknown = 2,
}

/// <summary>What one step of an operation does to one key.</summary>
public enum StepKind
{
    /// <summary>Reads the value into <see cref="Step.Seen"/>.</summary>
    Read = 0,

    /// <summary>Sets the value to <see cref="Step.Argument"/>.</summary>
    Write = 1,

    /// <summary>
    /// Removes the key. The step's observed length is 1 if the key existed. Otherwise it is 0, and the store's revision
    /// does not advance.
    /// </summary>
    Delete = 2,

    /// <summary>Appends <see cref="Step.Argument"/> to the key's list, and observes the new length.</summary>
    Append = 3,

    /// <summary>
    /// Requires the value to equal <see cref="Step.Argument"/>, where null means an absent key. If any comparison
    /// fails, the operation changes nothing and <see cref="Operation.Succeeded"/> is false.
    /// </summary>
    CompareValue = 4,

    /// <summary>
    /// Grants the lease with id <see cref="Step.Key"/> and a TTL of <see cref="Step.Argument"/> seconds.
    /// </summary>
    Grant = 5,

    /// <summary>Renews a lease for its full TTL.</summary>
    KeepAlive = 6,

    /// <summary>Revokes a lease, which deletes its keys.</summary>
    Revoke = 7,

    /// <summary>Queries a lease.</summary>
    TimeToLive = 8,

    /// <summary>
    /// Compacts the history up to a revision. <see cref="Step.Argument"/> gives that revision as an offset from the
    /// newest revision that the client has seen.
    /// </summary>
    Compact = 9,

    /// <summary>
    /// Reads the key at a given revision. <see cref="Step.Argument"/> gives that revision as an offset from the newest
    /// revision that the client has seen.
    /// </summary>
    ReadAt = 10,
}

/// <summary>The result that a client observed for a step.</summary>
/// <param name="Value">The value; null when the key is absent. A list is the JSON text of its items.</param>
/// <param name="ModRevision">The revision that wrote the value; 0 if absent or not reported.</param>
/// <param name="Length">The list's length after an append, or the number of deleted keys; otherwise 0.</param>
public readonly record struct Observation(string? Value, long ModRevision, long Length);

/// <summary>One step of an operation. An operation's steps take effect in order and atomically.</summary>
/// <param name="Argument">
/// The value to write, append or compare with. Null for reads, for deletes, and for a comparison that expects an absent
/// key.
/// </param>
/// <param name="Seen">The observed result; null if there was no response.</param>
public sealed record Step(StepKind Kind, string Key, string? Argument, Observation? Seen)
{
    /// <summary>The lease that a write attaches its key to; 0 for none.</summary>
    public long Lease { get; init; }

    /// <summary>The key's time to live, for a write that is the only step of its operation; 0 for none.</summary>
    public long TtlSeconds { get; init; }

    /// <summary>
    /// The revision to compact or read at. A planned step has only a relative offset, in <see cref="Argument"/>, so
    /// this is 0 until the client converts that offset to a revision.
    /// </summary>
    public long Revision { get; init; }
}

/// <summary>One client operation, from invocation to response. The history checkers take a list of these.</summary>
/// <param name="Number">The operation's zero-based index in the history.</param>
/// <param name="Client">The client's number. Each client has at most one operation in flight.</param>
/// <param name="Invoked">Virtual time in microseconds, taken before the request was sent.</param>
/// <param name="Returned">
/// Virtual time after the response was received; <see cref="long.MaxValue"/> if the outcome is unknown.
/// </param>
/// <param name="Revision">
/// The revision at which a write took effect or a read was served, according to the response; 0 if not reported.
/// </param>
/// <param name="IsWrite">Whether the operation may change the store.</param>
/// <param name="IsLocal">
/// Whether the operation is a serializable read, which may be stale and is exempt from real-time checks.
/// </param>
/// <param name="Succeeded">False if a comparison failed. Meaningful only if the outcome is <c>Done</c>.</param>
public sealed record Operation(
    int Number,
    int Client,
    long Invoked,
    long Returned,
    OperationOutcome Outcome,
    long Revision,
    bool IsWrite,
    bool IsLocal,
    bool Succeeded,
    IReadOnlyList<Step> Steps);

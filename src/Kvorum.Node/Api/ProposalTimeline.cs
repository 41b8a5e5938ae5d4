namespace Kvorum.Node;

/// <summary>
/// The times at which one proposal reached each stage on the node that received it, for tracing. The node fills them
/// in; read them once the proposal's task has completed. Times are timestamps of <paramref name="time"/>, and 0 for a
/// stage that was not reached.
/// </summary>
internal sealed class ProposalTimeline(TimeProvider time)
{
    /// <summary>When the proposal was appended to the leader's log or forwarded to the leader.</summary>
    public long ProposedAt { get; internal set; }

    /// <summary>The id of the leader to which the proposal was forwarded; null if this node was the leader.</summary>
    public ulong? ForwardedTo { get; internal set; }

    /// <summary>When this node learned the proposal's log index.</summary>
    public long PlacedAt { get; internal set; }

    public ulong Term { get; internal set; }

    public ulong Index { get; internal set; }

    /// <summary>When the entry was appended to this node's log.</summary>
    public long AppendedAt { get; internal set; }

    /// <summary>When the entry became durable on this node; 0 if the other nodes committed it first.</summary>
    public long SyncedAt { get; internal set; }

    /// <summary>
    /// On the leader, the followers that acknowledged the entry before it was committed, and when each did.
    /// </summary>
    public IReadOnlyList<(ulong Node, long At)> Acknowledgements { get; internal set; } = [];

    /// <summary>When this node learned that the entry's index was committed.</summary>
    public long CommittedAt { get; internal set; }

    public long AppliedAt { get; internal set; }

    internal long Now => time.GetTimestamp();
}

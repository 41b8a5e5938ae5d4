namespace Kvorum.Raft;

/// <summary>
/// The type of an entry's payload. The values are part of the disk and wire formats, and are never reused.
/// </summary>
public enum EntryKind : byte
{
    /// <summary>Empty; a leader appends one at the start of its term (paper §8).</summary>
    NoOp = 1,

    /// <summary>A command of the state machine; opaque to consensus.</summary>
    Command = 2,

    /// <summary>
    /// A membership (voters and learners), which takes effect as soon as it is appended (thesis §4.1).
    /// </summary>
    Membership = 3,
}

/// <summary>An entry of the Raft log.</summary>
/// <param name="Id">Term and index.</param>
/// <param name="Kind">How to read <paramref name="Payload"/>.</param>
/// <param name="Payload">
/// A slice of a shared buffer (a whole batch), never changed after creation; it stays valid as long as it is
/// referenced.
/// </param>
public readonly record struct LogEntry(EntryId Id, EntryKind Kind, ReadOnlyMemory<byte> Payload)
{
    public Term Term => Id.Term;

    public LogIndex Index => Id.Index;
}

/// <summary>The state besides the log that must survive a crash (paper Fig. 2, persistent state).</summary>
/// <param name="Term">The latest term this replica has seen.</param>
/// <param name="VotedFor">The candidate that it voted for in that term, or null.</param>
public readonly record struct HardState(Term Term, NodeId? VotedFor)
{
    /// <summary>
    /// Returns this state with its term raised to at least <paramref name="term"/>, which is the term of an entry or
    /// snapshot that this replica holds. It is safe if the replica has forgotten a vote that it cast in that term. A
    /// candidate's log has no entry of the term that it campaigns in, so this replica's log is more up to date, and it
    /// will not vote again in that term (paper §5.4.1).
    /// </summary>
    public HardState In(Term term) => term > Term ? new HardState(term, VotedFor: null) : this;
}

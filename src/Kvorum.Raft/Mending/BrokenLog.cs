namespace Kvorum.Raft;

/// <summary>
/// An undamaged range of entries in a corrupt log. The entries were consecutive when they were written, but may have
/// been overwritten since.
/// </summary>
/// <param name="Previous">The entry just before the first; null when it is not known.</param>
/// <param name="Entries">The entries, with consecutive indexes.</param>
public sealed record LogRun(EntryId? Previous, IReadOnlyList<LogEntry> Entries);

/// <summary>
/// A log that is corrupt in the middle, but whose end has been verified: no durable entry is missing after the last
/// undamaged range.
/// </summary>
/// <param name="HardState">The latest term and vote, which were read from a record after the corrupt part.</param>
/// <param name="Runs">
/// The undamaged ranges of entries. The last range is exactly the end of the log. It has at least one entry, or else
/// the id of the entry before it is known. Earlier ranges may be out of date, because the lost records may have
/// overwritten their entries.
/// </param>
public sealed record BrokenLog(HardState HardState, IReadOnlyList<LogRun> Runs)
{
    /// <summary>
    /// The index of the log's last entry. If the last range in <c>Runs</c> is empty, this is the index of the entry
    /// just before that range.
    /// </summary>
    public LogIndex LastIndex =>
        Runs[^1].Entries.Count > 0 ? Runs[^1].Entries[^1].Index : Runs[^1].Previous?.Index ?? LogIndex.Zero;
}

/// <summary>A repaired log, whose entries are exactly those from before the corruption.</summary>
/// <param name="LogStart">The entry just before the first one.</param>
public sealed record MendedLog(HardState HardState, EntryId LogStart, IReadOnlyList<LogEntry> Entries);

/// <summary>The settings for log repair from peers (<see cref="LogMender"/>).</summary>
public sealed record MendingOptions
{
    public required NodeId Node { get; init; }

    public required GroupId Group { get; init; }

    /// <summary>The ticks to wait for a reply before asking the next peer.</summary>
    public int RetryTicks { get; init; } = 20;

    /// <summary>
    /// The number of ticks without progress, under the same leader, after which the repair may be abandoned. It must be
    /// longer than the election timeout. A leader that remains leader for that long must have a majority that does not
    /// include this node.
    /// </summary>
    public int GiveUpTicks { get; init; } = 300;

    /// <summary>The ticks without a message from the leader after which it is considered lost.</summary>
    public int LeaderSilenceTicksMax { get; init; } = 100;

    /// <summary>The most entries in one reply to a peer.</summary>
    public int EntriesMax { get; init; } = 1024;

    /// <summary>
    /// The maximum number of payload bytes in one reply to a peer. A reply with only one entry may exceed it.
    /// </summary>
    public int BytesMax { get; init; } = 64 * 1024;

    /// <summary>
    /// The maximum number of bytes to fetch from peers while the cluster has a leader. The limit exists because fetched
    /// entries are held in memory. If more bytes are missing, the node abandons the repair and stops voting.
    /// </summary>
    public long FetchedBytesMax { get; init; } = 1024L * 1024 * 1024;
}

namespace Kvorum.Raft;

/// <summary>An intact range of a corrupt log: entries that were consecutive in the log at some time.</summary>
/// <param name="Previous">The entry just before the first; null when it is not known.</param>
/// <param name="Entries">The entries, with consecutive indexes.</param>
public sealed record LogRun(EntryId? Previous, IReadOnlyList<LogEntry> Entries);

/// <summary>
/// A log with a corrupt range in the middle and a verified end: no durable entry is missing after the last intact
/// range.
/// </summary>
/// <param name="HardState">The latest term and vote, which were read after the corrupt range.</param>
/// <param name="Runs">
/// The intact ranges. The last is the log's exact tail, and has at least one entry or a known predecessor. The others
/// may be outdated, because the lost records may have overwritten them.
/// </param>
public sealed record BrokenLog(HardState HardState, IReadOnlyList<LogRun> Runs)
{
    /// <summary>The index of the log's last entry, or of the tail's predecessor if the tail is empty.</summary>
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
    /// The ticks without progress, under the same leader, after which the repair may be abandoned. It must exceed the
    /// election timeout, because a leader that stays in office that long must have a majority without this node.
    /// </summary>
    public int GiveUpTicks { get; init; } = 300;

    /// <summary>The ticks without a message from the leader after which it is considered lost.</summary>
    public int LeaderSilenceTicksMax { get; init; } = 100;

    /// <summary>The most entries in one reply to a peer.</summary>
    public int EntriesMax { get; init; } = 1024;

    /// <summary>The most payload bytes in one reply to a peer; a single entry may be larger.</summary>
    public int BytesMax { get; init; } = 64 * 1024;

    /// <summary>
    /// The most bytes to fetch from peers while the cluster has a leader, since they are held in memory. If more are
    /// missing, the node abandons the repair and gives up its vote.
    /// </summary>
    public long FetchedBytesMax { get; init; } = 1024L * 1024 * 1024;
}

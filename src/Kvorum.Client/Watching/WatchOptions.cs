namespace Kvorum.Client;

/// <summary>Where a watch starts and which changes it reports.</summary>
public sealed record WatchOptions
{
    /// <summary>
    /// The first revision to report; null for changes after the watch is established. Pass a read's revision plus one
    /// to continue from that read without a gap.
    /// </summary>
    public long? FromRevision { get; init; }

    /// <summary>Includes each key's previous value.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>Omits puts.</summary>
    public bool SkipsPuts { get; init; }

    /// <summary>Omits deletes.</summary>
    public bool SkipsDeletes { get; init; }

    /// <summary>
    /// Also yields empty batches that report the watch's revision: when it is established, after it reconnects, and
    /// periodically while it is idle.
    /// </summary>
    public bool TellsProgress { get; init; }

    /// <summary>
    /// Fires when the cluster that issued <see cref="FromRevision"/> is restored or replaced; null for the current
    /// cluster.
    /// </summary>
    internal CancellationToken? Replaced { get; init; }

    /// <summary>
    /// Whether this is an idle queue consumer's watch. A node may then withhold events, and end the watch as compacted
    /// when an item is available.
    /// </summary>
    internal bool IsIdleConsumer { get; init; }

    /// <summary>Called for each part of a large message.</summary>
    internal Action? OnData { get; init; }
}

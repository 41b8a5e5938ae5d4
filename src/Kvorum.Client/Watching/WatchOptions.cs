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

    /// <summary>The history that <see cref="FromRevision"/> belongs to; null for the current one.</summary>
    internal CancellationToken? Replaced { get; init; }

    /// <summary>A node may send no events, and end the watch as compacted when the queue has a free item.</summary>
    internal bool IsIdleConsumer { get; init; }

    /// <summary>Is told of each part of a large message.</summary>
    internal Action? OnData { get; init; }
}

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
    /// Set it if the caller reads the keys again after a <see cref="KvorumCompactedException"/>. The watch then leaves
    /// a silent node at once, and throws that exception if its revision is compacted. Without it, such a watch waits
    /// until the node responds again or a ping fails.
    /// </summary>
    public bool SurvivesCompaction { get; init; }

    /// <summary>
    /// A token that is cancelled when the cluster that <see cref="FromRevision"/> came from is restored from a backup
    /// or replaced. Null means that the revision belongs to the current cluster.
    /// </summary>
    internal CancellationToken? Replaced { get; init; }

    /// <summary>
    /// Whether this watch belongs to a queue consumer that is waiting for an item. A node may withhold the events of
    /// such a watch. When an item is available, it may instead end the watch with a "compacted" error.
    /// </summary>
    internal bool IsIdleConsumer { get; init; }

    /// <summary>
    /// Whether to find out if the server is an etcd whose watches can skip events, and to work around that; see
    /// <see cref="Watcher.IsOnOldEtcd"/>. It needs <see cref="FromRevision"/>, and a caller that survives a compaction.
    /// </summary>
    internal bool GuardsAgainstOldEtcd { get; init; }

    /// <summary>
    /// Called each time a part of a large response message arrives, to show that the stream is making progress.
    /// </summary>
    internal Action? OnData { get; init; }
}

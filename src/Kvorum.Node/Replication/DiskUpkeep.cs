namespace Kvorum.Node;

/// <summary>
/// What a node does about its disk as time passes: asks again for room, lets deferred file work go on, and repeats a
/// snapshot that failed. Replica's thread.
/// </summary>
internal sealed class DiskUpkeep(ReplicaParts parts, Action requestSnapshot)
{
    /// <summary>The longest a sync may take on a leader: never less than half an election timeout.</summary>
    public static TimeSpan SlowLimitOf(NodeOptions options)
    {
        var half = options.TickInterval * options.ElectionTicks / 2;
        return half > options.SlowSyncMax ? half : options.SlowSyncMax;
    }

    public void OnTick()
    {
        if (parts.Snapshots.HasDeferred)
        {
            parts.SnapshotsWorker.Wake();
        }

        if (parts.Room.IsFull)
        {
            parts.Snapshots.PrepareSegment();
            parts.SnapshotsWorker.Wake();
        }

        if (parts.Room.IsBlocked)
        {
            parts.WriterWorker.Wake();
        }

        if (parts.Compactor.IsRetryDue())
        {
            requestSnapshot();
        }
    }
}

using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>A replica's log and snapshot files, and the workers that write them.</summary>
internal sealed record ReplicaLog(
    LogWriter Writer, IWorker WriterWorker, SnapshotWorker Snapshots, IWorker SnapshotsWorker, LogCompactor Compactor,
    LogSpace Space, SyncLatencyTracker Syncs, DelayedTruncations Truncations)
{
    /// <summary>
    /// Returns the sync latency above which a leader's disk counts as slow: the configured limit, but at least half an
    /// election timeout.
    /// </summary>
    public static TimeSpan SlowLimitOf(NodeOptions options)
    {
        var half = options.TickInterval * options.ElectionTicks / 2;
        return half > options.SlowSyncMax ? half : options.SlowSyncMax;
    }

    /// <summary>
    /// Performs any delayed log truncation that is due, and resumes other deferred file operations and those that are
    /// waiting for disk space.
    /// </summary>
    public void OnTick()
    {
        if (Truncations.Tick(isUrgent: Space.IsFull) is { } kept)
        {
            Writer.Truncate(kept);
            WriterWorker.Wake();
        }

        if (Snapshots.HasDeferred)
        {
            SnapshotsWorker.Wake();
        }

        if (Space.LacksSegment)
        {
            Snapshots.PrepareSegment();
            SnapshotsWorker.Wake();
        }

        if (Space.IsBlocked)
        {
            WriterWorker.Wake();
        }
    }

    /// <summary>
    /// Deletes the log up to an entry that a durable snapshot covers. Unless it is urgent, this is delayed by
    /// <c>NodeOptions.LogCutDelay</c>.
    /// </summary>
    public void Truncate(EntryId kept, bool isUrgent)
    {
        if (!Truncations.TryDelay(kept, isUrgent))
        {
            Writer.Truncate(kept);
            WriterWorker.Wake();
        }
    }

    /// <summary>
    /// Queues the log write that a Raft step has requested. A follower may write and sync on the thread that received
    /// the entries. A leader always uses the log writer's thread, so that its network threads can keep reading.
    /// </summary>
    public void Write(Effects effects, Role role)
    {
        if (effects.LogStart is not null)
        {
            Truncations.Clear(); // The pending truncations refer to the log that is being replaced.
        }

        Writer.Add(effects);
        if (role is Role.Leader)
        {
            WriterWorker.Wake();
        }
        else
        {
            WriterWorker.Wake(Handoff.AfterTurn);
        }
    }

    public void RunFileWork(Effects effects)
    {
        if (effects.Fetches.Count + effects.ChunkReads.Count + effects.ChunkWrites.Count == 0)
        {
            return;
        }

        for (var i = 0; i < effects.Fetches.Count; i++)
        {
            Snapshots.Fetch(effects.Fetches[i]);
        }

        for (var i = 0; i < effects.ChunkReads.Count; i++)
        {
            Snapshots.Read(effects.ChunkReads[i]);
        }

        for (var i = 0; i < effects.ChunkWrites.Count; i++)
        {
            Snapshots.Write(effects.ChunkWrites[i]);
        }

        SnapshotsWorker.Wake();
    }

    /// <summary>Starts a snapshot of the published state. Runs on the applier's thread.</summary>
    public void TakeSnapshot(EntryId lastIncluded, Membership membership)
    {
        Snapshots.Take(lastIncluded, membership);
        SnapshotsWorker.Wake();
    }
}

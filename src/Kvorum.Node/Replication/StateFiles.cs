namespace Kvorum.Node;

/// <summary>The files that hold a node's state, for a host that returns the disk space of dropped data.</summary>
internal sealed class StateFiles(NodeRecovery recovery, ReplicaLog log, Replica replica, IWorker applier)
{
    /// <summary>Whether the engine has files of its own. Otherwise the state is in the snapshot and the log.</summary>
    public bool BelongToEngine => recovery.Machine.Engine.KeepsRecords;

    /// <summary>The sizes of the newest snapshot and of the log after it, which a restart reads.</summary>
    public (long Snapshot, long Log) RestartBytes =>
        ((long)(recovery.Snapshots.Newest?.Length ?? 0), log.Compactor.LogBytes);

    /// <summary>The size of the sessions, which a snapshot holds besides the data.</summary>
    public long SessionBytes => recovery.Machine.SessionBytes;

    /// <summary>
    /// Lets the memory engine drop the compacted rows that a snapshot or a long read was still using. The engine is not
    /// notified when they end, so an idle node would keep those rows until its next write.
    /// </summary>
    public void ResumeCompaction()
    {
        if (!BelongToEngine)
        {
            applier.Wake();
        }
    }

    /// <summary>Starts to rewrite the engine's files, or else to take a snapshot.</summary>
    public void Shrink()
    {
        if (BelongToEngine)
        {
            recovery.Machine.Engine.RequestShrink();
            applier.Wake();
        }
        else if (log.Compactor.TryBegin())
        {
            replica.RequestSnapshot();
        }
    }
}

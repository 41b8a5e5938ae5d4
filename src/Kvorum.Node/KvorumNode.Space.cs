namespace Kvorum.Node;

/// <summary>What a host needs to return the disk space of dropped data.</summary>
public sealed partial class KvorumNode
{
    internal bool KeepsStateOnDisk => _recovery.Machine.Engine.KeepsRecords;

    /// <summary>The sizes of the newest snapshot and of the log after it, which a restart reads.</summary>
    internal (long Snapshot, long Log) RestartBytes =>
        ((long)(_recovery.Snapshots.Newest?.Length ?? 0), _running?.Log.Compactor.LogBytes ?? 0);

    /// <summary>The size of the sessions, which a snapshot holds besides the data.</summary>
    internal long SessionBytes => _recovery.Machine.SessionBytes;

    /// <summary>Starts to rewrite the files that hold the state: the engine's own, or else the snapshot.</summary>
    internal void ShrinkFiles()
    {
        if (_running is not { } running)
        {
            return;
        }

        if (KeepsStateOnDisk)
        {
            _recovery.Machine.Engine.RequestShrink();
            _applierWorker.Wake();
        }
        else if (running.Log.Compactor.TryBegin())
        {
            running.Replica.RequestSnapshot();
        }
    }
}

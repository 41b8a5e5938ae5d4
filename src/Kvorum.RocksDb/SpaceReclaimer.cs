namespace Kvorum.RocksDb;

/// <summary>
/// Merges all files in the background, which frees the space of deleted rows. RocksDB does so by itself only as new
/// writes arrive, and a store that has exceeded its quota accepts none.
/// </summary>
internal sealed class SpaceReclaimer(Database database) : IDisposable
{
    private Task _merges = Task.CompletedTask;
    private int _isQueued;

    public bool IsBusy => !_merges.IsCompleted;

    /// <summary>Starts a merge, after the one that is running. Only the engine's writer calls this.</summary>
    public void Request()
    {
        if (Interlocked.Exchange(ref _isQueued, 1) == 0)
        {
            _merges = _merges.ContinueWith(
                _ =>
                {
                    Volatile.Write(ref _isQueued, 0);
                    Native.rocksdb_compact_range(database.Handle, 0, 0, 0, 0);
                },
                CancellationToken.None, TaskContinuationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    /// <summary>Aborts the merge, so that the database can close.</summary>
    public void Dispose()
    {
        Native.rocksdb_disable_manual_compaction(database.Handle);
        _merges.GetAwaiter().GetResult();
    }
}

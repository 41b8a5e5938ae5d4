namespace Kvorum.RocksDb;

/// <summary>
/// Merges all files in the background, which frees the space of deleted rows and removes their markers. RocksDB does so
/// by itself only as new writes arrive, so never on an idle node, or in a store that has exceeded its quota.
/// </summary>
internal sealed class SpaceReclaimer(Database database) : IDisposable
{
    /// <summary>Fewer markers are not worth a flush.</summary>
    public const int MarkersMin = 10_000;

    /// <summary>A merge for markers rewrites at most this much data per marker.</summary>
    public const int BytesPerMarker = 256;

    private Task _merges = Task.CompletedTask;
    private int _isQueued;

    public bool IsBusy => !_merges.IsCompleted;

    /// <summary>
    /// About how many deletion markers scans may meet. Of those in the files at the start, half are of the work list,
    /// which no scan reads again.
    /// </summary>
    public long Markers { get; set; } = database.SumOfTables("# deletions") / 2;

    public bool HasManyMarkers(long dataBytes) => Markers >= Math.Max(MarkersMin, dataBytes / BytesPerMarker);

    /// <summary>Starts a merge, after the one that is running. Only the engine's writer calls this.</summary>
    public void Request()
    {
        Markers = 0;
        if (Interlocked.Exchange(ref _isQueued, 1) == 0)
        {
            _merges = _merges.ContinueWith(
                _ =>
                {
                    Volatile.Write(ref _isQueued, 0);
                    database.MergeAll();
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

namespace Kvorum.RocksDb;

/// <summary>
/// Runs a full RocksDB compaction in the background, which frees the space of deleted rows and removes their deletion
/// markers. RocksDB starts compactions only in response to writes. Without this class it would never free that space on
/// an idle node, or in a store that refuses writes because it exceeds its quota.
/// </summary>
internal sealed class SpaceReclaimer(Database database) : IDisposable
{
    /// <summary>The minimum number of deletion markers that justifies a flush and compaction.</summary>
    public const int MarkersMin = 10_000;

    /// <summary>
    /// Limits the cost of removing deletion markers: a compaction runs for that purpose only if the database has at
    /// most this many bytes of data per marker.
    /// </summary>
    public const int BytesPerMarker = 256;

    private Task _merges = Task.CompletedTask;
    private int _isQueued;

    public bool IsBusy => !_merges.IsCompleted;

    /// <summary>
    /// The approximate number of deletion markers (tombstones) that scans may have to skip. The initial value is half
    /// the number in RocksDB's files. The other half are for deleted entries of the work list that MVCC compaction
    /// uses, and those entries are never scanned again.
    /// </summary>
    public long Markers { get; set; } = database.SumOfTables("# deletions") / 2;

    public bool HasManyMarkers(long dataBytes) => Markers >= Math.Max(MarkersMin, dataBytes / BytesPerMarker);

    /// <summary>Queues a full compaction behind any running one. Only the engine's writer calls this.</summary>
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

    /// <summary>Aborts a running compaction, so that the database can close.</summary>
    public void Dispose()
    {
        Native.rocksdb_disable_manual_compaction(database.Handle);
        _merges.GetAwaiter().GetResult();
    }
}

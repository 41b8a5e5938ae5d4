using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// Tracks the size of live data and history (from cluster version 5 on), and decides when to reclaim disk space.
/// </summary>
internal sealed partial class RocksEngine
{
    /// <summary>The maximum number of rows that one call reads to find their sizes.</summary>
    private const int CountedRowsMax = 4_096;

    private readonly CompactionSearch _search = new();

    private bool _mayStoreSizes;

    /// <summary>
    /// Whether the sizes of all existing rows have been added up. Until then, <see cref="_sizes"/> is incomplete.
    /// </summary>
    private volatile bool _isCounted;

    private DataSizes _sizes;
    private DataSizes _stagedSizes;

    /// <summary>
    /// While the sizes of existing rows are being added up, the database state being scanned and the key at which the
    /// scan continues.
    /// </summary>
    private (PublishedRocksState Published, byte[] Next)? _count;

    private long _bytesGoal = long.MaxValue;

    /// <summary>
    /// The bytes of history dropped since disk space was last reclaimed. The initial value is very high, because any
    /// amount may have been left unreclaimed before the last restart.
    /// </summary>
    private long _droppedBytes = long.MaxValue / 2;

    private bool _isShrinkWanted;

    public long DataBytes
    {
        get
        {
            var used = BytesUsed; // Also refreshes the compression ratio.
            return _isCounted ? _compression.ToFileBytes(_sizes.Total) : used;
        }
    }

    public long HistoryBytes => _isCounted ? _compression.ToFileBytes(Math.Max(0, _sizes.History)) : 0;

    internal bool IsMerging => _reclaimer.IsBusy;

    internal long RequiredFreeBytes => _buffersBytesMax + Math.Min(BytesUsed, DiskReserve.MergedBytesMax);

    public void UseClusterVersion(int version) => _mayStoreSizes = version >= ClusterVersion.Unattended;

    public void LimitWaste(long bytesUsed) => Volatile.Write(ref _bytesGoal, bytesUsed);

    public long FindCompaction(long bytes) => Math.Min(
        Revision, CompactionSearch.Freeing(_database, _generation, _workStart, _compression.ToRawBytes(bytes)));

    public long? FindCompactionKeeping(long bytes, long revisionMax) => _search.FreeingAtMost(
        _database, _generation, _workStart, (_isCounted ? _sizes.History : 0) - _compression.ToRawBytes(bytes),
        Math.Min(revisionMax, Revision));

    public void RequestShrink() => Volatile.Write(ref _isShrinkWanted, true);

    public long MeasureSpareDisk() => _disk.MeasureSpare(Newest, DataBytes - HistoryBytes)
        ?? (Volatile.Read(ref _isDisposed) != 0 ? _disk.FreeBytes : MeasureSpareDisk());

    internal void EnsureFreeSpace(long needed) => _disk.Demand(needed);

    private void StoreSizes(Batch batch)
    {
        if (_isCounted)
        {
            batch.Put(Keys.Sizes, _sizes.Encode());
        }
    }

    private void PublishSizes(bool isLoaded)
    {
        _sizes = isLoaded ? _stagedSizes : _sizes.Plus(_stagedSizes.Live, _stagedSizes.History);
        _stagedSizes = default;
        _isCounted |= isLoaded && _mayStoreSizes;
        StoreSizes(_staging.Batch);
    }

    /// <summary>
    /// Adds the next batch of rows to the size totals. This one-off scan is needed for a database that was written
    /// without stored totals.
    /// </summary>
    /// <returns>Whether more rows remain to be counted.</returns>
    private bool CountSlice()
    {
        if (_isCounted || !_mayStoreSizes)
        {
            return false;
        }

        _sizes = _count is null ? default : _sizes;
        _count ??= (NewPublishedState(_newest.State, _newest.Number), Keys.Plain(_generation, Table.Newest, []));
        var (published, next) = _count.Value;
        using (var cursor = published.Iterate(next, Keys.Plain(_generation, Table.Superseded + 1, [])))
        {
            var isAtKey = cursor.Seek(next);
            for (var rows = 0; isAtKey && rows < CountedRowsMax; rows++)
            {
                if (Keys.TableOf(cursor.Key) is Table.History)
                {
                    isAtKey = cursor.Seek(WorkAt(0));
                    continue;
                }

                _sizes = Keys.TableOf(cursor.Key) is Table.Newest
                    ? _sizes.Plus(DataSizes.Of(cursor.Key.Length - Keys.PrefixBytes, cursor.Value), 0)
                    : _sizes.Plus(0, WorkEntry.Bytes(_database, cursor, published.Reads));
                isAtKey = cursor.MoveNext();
            }

            if (isAtKey)
            {
                _count = (published, cursor.Key.ToArray());
                return true;
            }
        }

        EndCount();
        _isCounted = true;
        return false;
    }

    private void EndCount()
    {
        _count?.Published.Release();
        _count = null;
    }

    /// <summary>
    /// Whether to start a full RocksDB compaction to reclaim disk space. Because it rewrites all data, it normally
    /// starts only when the dropped history amounts to an eighth of the data and the files have reached 1.5 times the
    /// size limit. That factor of 1.5 falls to 0.5 if the files are mostly garbage, which makes them cheap to compact,
    /// and to 1 if the disk is nearly full. If the live data exceeds the quota, a compaction starts whenever any
    /// history has been dropped, because such a store accepts no writes and cannot wait. With a size limit of 0, as on
    /// a full disk, 1/64 of the data is enough. A large number of tombstones also triggers a compaction, and so does
    /// <see cref="IEngine.RequestShrink"/>.
    /// </summary>
    /// <param name="isDropping">Whether maintenance is about to drop more rows.</param>
    private bool IsReclaimDue(bool isDropping)
    {
        var isShrinkWanted = !isDropping && Interlocked.Exchange(ref _isShrinkWanted, false);

        // Compact to remove tombstones only if the disk can hold a second copy of the data, because a running backup
        // may prevent the old files from being freed.
        if (!isDropping && _reclaimer.HasManyMarkers(_isCounted ? _sizes.Total : BytesUsed))
        {
            var needed = RequiredFreeBytes + BytesUsed;
            if (_disk.FreeBytes >= needed && DiskSpace.Of(_path).FreeBytes >= needed)
            {
                return true;
            }
        }

        if ((_droppedBytes == 0 && !isShrinkWanted)
            || (!_isCounted && (isDropping || _reclaimAboveBytes == long.MaxValue)))
        {
            return false;
        }

        var free = _disk.FreeBytes;
        var used = BytesUsed;
        var weighted = DataBytes < used / 2 ? used * 2 : free < RequiredFreeBytes ? used : used / 3 * 2;
        var mayExceedQuota = !_isCounted || _compression.ToFileBytes(_sizes.Live) > _reclaimAboveBytes;
        var goal = Volatile.Read(ref _bytesGoal);
        var isDue = (mayExceedQuota && used > _reclaimAboveBytes)
            || (_isCounted && !_reclaimer.IsBusy && (isShrinkWanted
                || (_droppedBytes >= _sizes.Total / (goal == 0 && !isDropping ? 64 : 8) && weighted > goal)));

        // A RocksDB compaction that fills the disk stops the node, so check that there is room for its output. Skip
        // this check until the rows have been counted, because the output's size is unknown before then.
        return isDue && (!_isCounted || Math.Min(free, DiskSpace.Of(_path).FreeBytes)
            >= Math.Min(DataBytes, DiskReserve.MergedBytesMax) + Volatile.Read(ref _bufferedBytes)
                + DiskReserve.MetadataBytes);
    }

    /// <summary>
    /// Chooses the compression for new files in RocksDB's last level. LZ4 is used while the uncompressed data is below
    /// a quarter of the size limit. Once the data exceeds that, Zstandard is used until the next restart, so that a
    /// store near the threshold does not switch back and forth.
    /// </summary>
    private void ChooseCompression()
    {
        var limit = Volatile.Read(ref _bytesGoal); // long.MaxValue means that the disk has not been measured yet.
        var hasSpace = _sizes.Total < Math.Min(limit, _reclaimAboveBytes) / 4;
        var isDue = hasSpace ? limit < long.MaxValue && _database.IsLastLevelFast is null
            : _database.IsLastLevelFast is true;

        // Changing the compression writes an options file, and a failed write stops the node, so check for free space.
        // Require only 1 MiB for the switch to Zstandard, because a nearly full disk needs that switch most.
        var freeBytesMin = hasSpace ? _buffersBytesMax : 1 << 20;
        if (isDue && _isCompressed && _isCounted && DiskSpace.Of(_path).FreeBytes >= freeBytesMin)
        {
            _database.CompressLastLevel(isZstandard: !hasSpace);
        }
    }
}

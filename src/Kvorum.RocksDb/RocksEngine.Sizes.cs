using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>How much of the files is data, counted from cluster version 5 on, and when the rest is reclaimed.</summary>
public sealed partial class RocksEngine
{
    /// <summary>Rows that one call reads to learn their sizes.</summary>
    private const int CountedRowsMax = 4_096;

    /// <summary>So many work list entries that hold their sizes cost about as much as reading one row.</summary>
    private const int EntriesPerRead = 8;

    private bool _mayStoreSizes;

    /// <summary>Until then, <see cref="_sizes"/> lacks the rows that the count has not reached.</summary>
    private volatile bool _isCounted;

    private long _freeBytes = long.MaxValue;
    private DataSizes _sizes;
    private DataSizes _stagedSizes;

    /// <summary>The state that is being counted, and the key at which the count continues.</summary>
    private (Moment Moment, byte[] Next)? _count;

    private long _bytesGoal = long.MaxValue;

    /// <summary>Since space was last reclaimed. What an earlier process left is unknown, so it may be much.</summary>
    private long _droppedBytes = long.MaxValue / 2;

    /// <summary>What a byte takes in the files, at most 1: the average of live rows, history and waste.</summary>
    private double _compression = 1;

    /// <summary>The size of the files when that was measured.</summary>
    private long _fileBytes;

    public long DataBytes => BytesUsed is var used && _isCounted ? Compressed(_sizes.Total) : used;

    public long HistoryBytes => _isCounted ? Compressed(Math.Max(0, _sizes.History)) : 0;

    internal bool IsMerging => _reclaimer.IsBusy;

    internal long RoomBytes => _buffersBytesMax + Math.Min(BytesUsed, MergedBytesMax);

    public void UseClusterVersion(int version) => _mayStoreSizes = version >= ClusterVersion.Unattended;

    public void LimitWaste(long bytesUsed) => Volatile.Write(ref _bytesGoal, bytesUsed);

    public long FindCompaction(long bytes)
    {
        var revision = 0L;
        bytes = (long)(bytes / Volatile.Read(ref _compression));
        using var cursor = _database.Iterate(_workStart, Keys.Plain(_generation, Table.Superseded + 1, []));
        var isAtKey = cursor.Seek(_workStart);
        for (var entries = 0; isAtKey && entries < CountedRowsMax * EntriesPerRead && bytes > 0;)
        {
            entries += ((Obsolete)cursor.Key[^1] & Obsolete.Sized) != 0 ? 1 : EntriesPerRead;
            bytes -= WorkEntry.Bytes(_database, cursor, _database.NewestReads);
            (revision, isAtKey) = (Keys.RevisionOf(cursor.Key).Main, cursor.MoveNext());
        }

        return Math.Min(revision, Revision);
    }

    internal void Demand(long needed)
    {
        const int noSpace = 28; // ENOSPC
        var free = DiskSpace.Of(_path).FreeBytes;
        Volatile.Write(ref _freeBytes, free);
        if (free < needed)
        {
            throw new IOException(
                $"'{_path}' has {free >> 20} MiB free; its next files may need {needed >> 20} MiB.", noSpace);
        }
    }

    private long Compressed(long bytes) => (long)(bytes * Volatile.Read(ref _compression));

    private void MeasureCompression(long fileBytes)
    {
        if (!_isCompressed || Interlocked.Exchange(ref _fileBytes, fileBytes) == fileBytes)
        {
            return;
        }

        var raw = _database.SumOfTables("raw key size", "raw value size");
        Volatile.Write(ref _compression, fileBytes > 0 && fileBytes < raw ? (double)fileBytes / raw : 1);
    }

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

    /// <summary>Counts some of the rows that were written before sizes were stored.</summary>
    /// <returns>Whether more are left.</returns>
    private bool CountSlice()
    {
        if (_isCounted || !_mayStoreSizes)
        {
            return false;
        }

        _sizes = _count is null ? default : _sizes;
        _count ??= (NewMoment(_newest.State, _newest.Number), Keys.Plain(_generation, Table.Newest, []));
        var (moment, next) = _count.Value;
        using (var cursor = moment.Iterate(next, Keys.Plain(_generation, Table.Superseded + 1, [])))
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
                    : _sizes.Plus(0, WorkEntry.Bytes(_database, cursor, moment.Reads));
                isAtKey = cursor.MoveNext();
            }

            if (isAtKey)
            {
                _count = (moment, cursor.Key.ToArray());
                return true;
            }
        }

        EndCount();
        _isCounted = true;
        return false;
    }

    private void EndCount()
    {
        _count?.Moment.LetGo();
        _count = null;
    }

    /// <summary>
    /// A merge rewrites all data, so it waits until an eighth as much was dropped and the files reach 1.5 times the
    /// limit on data. Files that are mostly waste are cheap to merge, so half the limit suffices for them. A store that
    /// is short of disk space or above its quota takes no writes, and cannot wait.
    /// </summary>
    /// <param name="isDropping">More rows are about to be dropped.</param>
    private bool IsReclaimDue(bool isDropping)
    {
        // A backup may keep all old files until it ends, and markers are no reason to risk a full disk.
        if (!isDropping && _reclaimer.HasManyMarkers(_isCounted ? _sizes.Total : BytesUsed)
            && RoomBytes + BytesUsed is var needed
            && Volatile.Read(ref _freeBytes) >= needed && DiskSpace.Of(_path).FreeBytes >= needed)
        {
            return true;
        }

        if (_droppedBytes == 0 || (!_isCounted && (isDropping || _reclaimAboveBytes == long.MaxValue)))
        {
            return false;
        }

        var (free, used) = (Volatile.Read(ref _freeBytes), BytesUsed);
        var weighted = DataBytes < used / 2 ? used * 2 : free < RoomBytes ? used : used / 3 * 2;
        var isDue = ((!_isCounted || Compressed(_sizes.Live) > _reclaimAboveBytes) && used > _reclaimAboveBytes)
            || (_isCounted && _droppedBytes >= _sizes.Total / 8 && !_reclaimer.IsBusy
                && weighted > Volatile.Read(ref _bytesGoal));

        // A merge that fills the disk stops the node. Without a count, the size of its output is unknown.
        return isDue && (!_isCounted || Math.Min(free, DiskSpace.Of(_path).FreeBytes)
            >= Math.Min(DataBytes, MergedBytesMax) + Volatile.Read(ref _bufferedBytes));
    }

    /// <summary>
    /// New files of the last level use LZ4 while the uncompressed data is below a quarter of its limit. Beyond that
    /// they use Zstandard until a restart, so that a store of this size does not switch back and forth.
    /// </summary>
    private void ChooseCompression()
    {
        var limit = Volatile.Read(ref _bytesGoal); // Its largest value means that the disk was not measured yet.
        var hasRoom = _sizes.Total < Math.Min(limit, _reclaimAboveBytes) / 4;
        var isDue = hasRoom ? limit < long.MaxValue && _database.IsLastLevelFast is null
            : _database.IsLastLevelFast is true;

        // RocksDB saves its options, and a write that fails stops the node. A disk that fills up needs Zstandard most.
        var freeBytesMin = hasRoom ? _buffersBytesMax : 1 << 20;
        if (isDue && _isCompressed && _isCounted && DiskSpace.Of(_path).FreeBytes >= freeBytesMin)
        {
            _database.CompressLastLevel(isZstandard: !hasRoom);
        }
    }
}

namespace Kvorum.RocksDb;

/// <summary>
/// Buffers changes until they are written to the database atomically. Until then, only the writer can see them. It uses
/// a plain RocksDB write batch, plus its own index of just those changes that the writer may read back. RocksDB's
/// <c>WriteBatchWithIndex</c> would index every change, which more than doubles the cost of a delete.
/// </summary>
internal sealed class Staging(Database database) : IDisposable
{
    /// <summary>How many rows of a scan are cached, so that a following delete need not read them again.</summary>
    public const int ScannedRowsMax = 1_024;

    public const int ScannedBytesMax = 2 << 20;

    /// <summary>
    /// The maximum number of deleted ranges to track, which is limited because they are searched linearly. Beyond this
    /// limit, each deleted key is tracked individually.
    /// </summary>
    public const int RangesMax = 4_096;

    /// <summary>
    /// The threshold for tracking deletes as a range instead of key by key. Deleting a row of the last scan starts a
    /// range if at least this many cached rows of that scan come after it.
    /// </summary>
    private const int RangeRowsMin = 64;

    private const int LaterPutsMax = 256;

    private readonly SortedSet<Entry> _entries = new(
        Comparer<Entry>.Create(static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key)));

    private readonly Queue<(byte[] Key, byte[] Value)> _scanned = new();
    private readonly List<(byte[] Key, byte[] Value)> _later = [];

    /// <summary>
    /// Inclusive key ranges in which all stored rows are staged for deletion. A change staged for an individual key in
    /// <c>_entries</c> overrides these ranges.
    /// </summary>
    private readonly List<(byte[] First, byte[] Last)> _deleted = [];

    private int _scannedBytes;

    /// <summary>
    /// The cursor whose rows are being cached in <see cref="_scanned"/>. Only one cursor fills the cache, because the
    /// cached rows must be consecutive.
    /// </summary>
    private MergedCursor? _keeper;

    /// <summary>
    /// The key of the last row that <see cref="Get"/> returned from the scan cache, <c>_scanned</c>. It is reset to
    /// null when that row is deleted or another change is staged, except by <c>PutLater</c>.
    /// </summary>
    private byte[]? _taken;

    /// <summary>
    /// Whether the most recently deleted range ends at the row just before <see cref="_taken"/>. If so, deleting that
    /// key extends the range instead of starting a new one.
    /// </summary>
    private bool _isRangeOpen;

    /// <summary>
    /// The underlying RocksDB write batch. Changes added directly to the batch are not visible to reads through this
    /// class until the batch is written to the database.
    /// </summary>
    public Batch Batch { get; } = new();

    public int DeletedRangeCount => _deleted.Count;

    /// <param name="isNew">Whether the key does not currently exist.</param>
    public void Put(byte[] key, ReadOnlySpan<byte> value, bool isNew = false)
    {
        Batch.Put(key, value);
        var entry = EntryOf(key, isNew);
        entry.Offset = Batch.Length - value.Length;
        entry.Length = value.Length;
    }

    /// <summary>
    /// Queues a put, to be added to the batch later. Use it for a key that is written once and not read back. Adding
    /// the queued puts together keeps adjacent keys next to each other in the batch, which lets RocksDB insert them
    /// faster.
    /// </summary>
    public void PutLater(byte[] key, byte[] value)
    {
        _later.Add((key, value));
        if (_later.Count == LaterPutsMax)
        {
            PutDeferred();
        }
    }

    public void Delete(byte[] key)
    {
        Batch.Delete(key);
        if (key == _taken && (_isRangeOpen || (_scanned.Count >= RangeRowsMin && _deleted.Count < RangesMax)))
        {
            if (!_isRangeOpen)
            {
                _deleted.Add((key, key));
            }

            _deleted[^1] = (_deleted[^1].First, key);
            _taken = null;
            _isRangeOpen = true;
            return;
        }

        var entry = EntryOf(key, isNew: false);
        entry.Length = null;
        if (entry.IsNew)
        {
            // The key was both created and deleted in this batch, so remove it from the index. Otherwise scans would
            // have to skip an entry for every short-lived key, such as the keys of a lock's former holders.
            _entries.Remove(entry);
        }
    }

    /// <summary>Returns a copy of a key's staged or stored value; null if the key does not exist.</summary>
    public byte[]? Get(byte[] key)
    {
        if (_entries.TryGetValue(new Entry(key), out var entry))
        {
            return entry.Length is null ? null : LargeArray.Copy(ValueOf(entry));
        }

        if (_scanned.TryPeek(out var next) && next.Key.AsSpan().SequenceEqual(key))
        {
            _isRangeOpen = _isRangeOpen && _taken is null;
            _taken = key;
            return _scanned.Dequeue().Value;
        }

        return EndOfDeleted(_deleted, key) is null ? database.Get(database.NewestReads, key) : null;
    }

    /// <summary>
    /// Copies a key's value. Returns false if it is missing, or its length differs from the destination's.
    /// </summary>
    public bool TryCopy(byte[] key, Span<byte> destination) => _entries.TryGetValue(new Entry(key), out var entry)
        ? entry.Length == destination.Length && ValueOf(entry).TryCopyTo(destination)
        : database.TryCopy(database.NewestReads, key, destination);

    /// <summary>
    /// Returns a cursor that merges the staged changes with the stored rows, up to the key <paramref name="end"/>. Do
    /// not stage further changes while the cursor is in use.
    /// </summary>
    /// <param name="written">
    /// A cursor over the stored rows that has the same end key. Disposing the returned cursor also disposes this one.
    /// </param>
    /// <param name="keepsRows">
    /// Whether to cache the scanned rows, to speed up later calls to <see cref="Get"/> that ask for them in the same
    /// order.
    /// </param>
    public IForwardCursor Merge(IForwardCursor written, byte[] end, bool keepsRows = false)
    {
        var cursor = new MergedCursor(this, written, end);
        if (keepsRows)
        {
            ForgetScanned();
            _keeper = cursor;
        }

        return cursor;
    }

    public void Write()
    {
        PutDeferred();
        database.Write(Batch);
        Clear();
    }

    public void Clear()
    {
        Batch.Clear();
        _entries.Clear();
        _deleted.Clear();
        _later.Clear();
        ForgetScanned();
    }

    public void Dispose() => Batch.Dispose();

    /// <returns>The last key of the deleted range that contains <paramref name="key"/>; null if none does.</returns>
    private static byte[]? EndOfDeleted(List<(byte[] First, byte[] Last)> ranges, ReadOnlySpan<byte> key)
    {
        foreach (var (first, last) in ranges)
        {
            if (key.SequenceCompareTo(first) >= 0 && key.SequenceCompareTo(last) <= 0)
            {
                return last;
            }
        }

        return null;
    }

    private void PutDeferred()
    {
        _later.ForEach(put => Batch.Put(put.Key, put.Value));
        _later.Clear();
    }

    private Entry EntryOf(byte[] key, bool isNew)
    {
        _taken = null;
        _isRangeOpen = false;
        var added = new Entry(key) { IsNew = isNew };
        return !_entries.Add(added) && _entries.TryGetValue(added, out var existing) ? existing : added;
    }

    private ReadOnlySpan<byte> ValueOf(Entry entry) => Batch.Slice(entry.Offset, entry.Length ?? 0);

    private void Keep(IForwardCursor row)
    {
        _scanned.Enqueue((row.Key.ToArray(), LargeArray.Copy(row.Value)));
        _scannedBytes += row.Key.Length + row.Value.Length;
        _keeper = _scanned.Count < ScannedRowsMax && _scannedBytes < ScannedBytesMax ? _keeper : null;
    }

    private void ForgetScanned()
    {
        _scanned.Clear();
        _scannedBytes = 0;
        _keeper = null;
        _taken = null;
        _isRangeOpen = false;
    }

    private sealed class Entry(byte[] key)
    {
        public byte[] Key => key;

        /// <summary>Whether the key exists only in the batch, not in the database.</summary>
        public bool IsNew { get; init; }

        /// <summary>The offset of the value in the batch.</summary>
        public long Offset { get; set; }

        /// <summary>The length of the value; null for a deleted key.</summary>
        public int? Length { get; set; }
    }

    private sealed class MergedCursor(Staging staging, IForwardCursor written, byte[] end) : IForwardCursor
    {
        private SortedSet<Entry>.Enumerator _staged;
        private List<(byte[] First, byte[] Last)> _deleted = [];
        private bool _hasStaged;
        private bool _hasWritten;

        /// <summary>
        /// The result of comparing the next staged key with the next stored key. The cursor is on the staged row if
        /// this is 0 or negative, and on the stored row if it is positive.
        /// </summary>
        private int _order;

        public ReadOnlySpan<byte> Key => _order <= 0 ? _staged.Current.Key : written.Key;

        public ReadOnlySpan<byte> Value => _order <= 0 ? staging.ValueOf(_staged.Current) : written.Value;

        public bool Seek(ReadOnlySpan<byte> key)
        {
            if (key.SequenceCompareTo(end) >= 0)
            {
                return false;
            }

            var start = key.ToArray();
            _staged = staging._entries.GetViewBetween(new Entry(start), new Entry(end)).GetEnumerator();
            _deleted = staging._deleted.FindAll(range => range.Last.AsSpan().SequenceCompareTo(start) >= 0);
            _hasStaged = MoveStaged();
            _hasWritten = SkipDeleted(written.Seek(key));
            return Settle();
        }

        public bool MoveNext()
        {
            Advance();
            return Settle();
        }

        public void Dispose() => written.Dispose();

        private bool MoveStaged() => _staged.MoveNext() && !_staged.Current.Key.AsSpan().SequenceEqual(end);

        private bool SkipDeleted(bool isAtKey)
        {
            while (isAtKey && EndOfDeleted(_deleted, written.Key) is { } last)
            {
                isAtKey = written.Seek([.. last, 0]);
            }

            return isAtKey;
        }

        private void Advance()
        {
            if (_order <= 0)
            {
                _hasStaged = MoveStaged();
            }

            if (_order >= 0)
            {
                _hasWritten = SkipDeleted(written.MoveNext());
            }
        }

        private bool Settle()
        {
            for (; _hasStaged || _hasWritten; Advance())
            {
                _order = !_hasStaged ? 1 : !_hasWritten ? -1
                    : _staged.Current.Key.AsSpan().SequenceCompareTo(written.Key);
                if (_order > 0 && staging._keeper == this)
                {
                    staging.Keep(written);
                }

                if (_order > 0 || _staged.Current.Length is not null)
                {
                    return true;
                }
            }

            return false;
        }
    }
}

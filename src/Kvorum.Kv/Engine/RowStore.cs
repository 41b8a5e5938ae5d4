using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// Stores, indexes and compacts the memory engine's rows. The engine itself decides when rows become visible to
/// readers. Each <see cref="IEngine.Clear"/> creates a new instance.
/// </summary>
internal sealed class RowStore
{
    /// <summary>The maximum number of rows in the change queue that one call of <c>CompactSlice</c> examines.</summary>
    private const int CompactedPerSliceMax = 1024;

    /// <summary>
    /// The maximum number of rows that one call of <c>MoveSlice</c> moves out of sparsely used memory chunks.
    /// </summary>
    private const int MovedPerSliceMax = 512;

    /// <summary>The maximum number of rows in the change queue that <see cref="FindCompaction"/> examines.</summary>
    private const int SearchedRowsMax = 262_144;

    /// <summary>The same for <see cref="FindCompactionKeeping"/>, which can continue in its next call.</summary>
    private const int SearchedPerSliceMax = 16_384;

    private readonly DeletedRanges _deleted = new();

    /// <summary>
    /// A position in the change queue. For each row before it, the key's older versions have been dropped, although the
    /// row itself may still be in the queue.
    /// </summary>
    private long _trimmed;

    /// <summary>
    /// The progress of <see cref="FindCompactionKeeping"/>: the rows before <c>Next</c> have made <c>Bytes</c>
    /// obsolete. That holds until a compaction moves <c>From</c>.
    /// </summary>
    private ((long Start, long Trimmed) From, long Next, long Bytes) _search;

    private (long Main, int Sub) _last;
    private bool _isLoading;

    /// <summary>The bytes of tombstones, and of rows that no current value depends on.</summary>
    private long _obsoleteBytes;

    public RowStore()
    {
        Rows = new Arena();
        Tree = new KeyTree(Rows);
        Changes = new ChangeQueue(Rows);
        Scanner = new RowScanner(Tree, Rows, Changes, _deleted);
    }

    public Arena Rows { get; }

    public KeyTree Tree { get; }

    public ChangeQueue Changes { get; }

    public RowScanner Scanner { get; }

    public KeyCounter Counter { get; } = new(0);

    /// <summary>
    /// The number of keys whose latest version is not a tombstone. It includes writes that are not visible to readers
    /// yet.
    /// </summary>
    public long LiveKeys { get; private set; }

    public bool HasHadDeltas { get; private set; }

    public long BytesHeld => Rows.BytesHeld + Changes.BytesHeld;

    public long DataBytes => Rows.DataBytes + QueuedBytesFrom(Changes.Start);

    public long HistoryBytes => _obsoleteBytes + QueuedBytesFrom(Math.Max(_trimmed, Changes.Start));

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header, bool isDelta = false)
    {
        Invariant.Holds((header.Mod.Main, header.Mod.Sub).CompareTo(_last) > 0, "Revisions of writes rise.");
        _last = (header.Mod.Main, header.Mod.Sub);
        Add(key, value, header, isDelta);
    }

    public void Delete(ReadOnlySpan<byte> key, Revision revision)
    {
        Invariant.Holds((revision.Main, revision.Sub).CompareTo(_last) > 0, "Revisions of writes rise.");
        _last = (revision.Main, revision.Sub);
        var newest = Add(key, default, new RowHeader(revision, 0, 0, 0, true));
        Invariant.Holds(
            newest != 0 && Rows.Head(newest).Kind != RowKind.Tombstone, "Only a key that exists is deleted.");
    }

    public void Load(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header, bool isDelta = false)
    {
        _isLoading = true;
        var main = header.Mod.Main;
        if (main > _last.Main)
        {
            _last = (main, int.MaxValue);
        }

        Add(key, value, header, isDelta);
    }

    /// <summary>Completes a snapshot load. Call it after the last row, and before any view can see the store.</summary>
    public void EndLoading(long compacted)
    {
        if (_isLoading)
        {
            _isLoading = false;
            Changes.Order(compacted);
        }
    }

    /// <summary>
    /// Performs one batch of a compaction. It drops rows that were superseded at or before <c>revision</c>, and
    /// tombstones older than <c>revision</c>. A tombstone at exactly that revision is kept for watches that start there
    /// (etcd #18089, #19179).
    /// </summary>
    /// <returns>Whether more rows remain to be dropped.</returns>
    public bool CompactSlice(long revision, long epoch)
    {
        Tree.Epoch = epoch;
        for (var done = 0; done < CompactedPerSliceMax && HasWork(revision); done++, Scanner.Steps++)
        {
            if (MainAt(Changes.Start) < revision)
            {
                var row = Changes.RemoveFirst();
                var isSuperseding = IsSuperseding(row);
                Rows.Head(row).Flags = RowFlags.None;
                if (isSuperseding)
                {
                    DropOlder(row, epoch);
                    DropTombstone(row, epoch);
                }
            }
            else
            {
                // This row was written at the compaction revision, so keep it in the change queue and drop only its
                // older versions. If the key's previous version has that same revision, that version is also still in
                // the queue, so leave it for a later compaction.
                _trimmed = Math.Max(_trimmed, Changes.Start);
                var row = Changes[_trimmed++];
                var older = Rows.Head(row).Older;
                if (IsSuperseding(row) && older != 0 && Rows.Head(older).Main < revision)
                {
                    DropOlder(row, epoch);
                }
            }
        }

        return HasWork(revision);
    }

    /// <summary>
    /// Returns the revision at which a compaction would free the given number of bytes; 0 if there is no history.
    /// </summary>
    public long FindCompaction(long bytes)
    {
        var revision = 0L;
        var end = Math.Min(Changes.End, Changes.Start + SearchedRowsMax);
        for (var position = Changes.Start; position < end && bytes > 0; position++)
        {
            var row = Changes[position];
            bytes -= HistoryBytesOf(row);
            revision = Rows.Head(row).Main + 1;
        }

        return revision;
    }

    /// <inheritdoc cref="IEngine.FindCompactionKeeping"/>
    public long? FindCompactionKeeping(long bytes, long revisionMax)
    {
        var excess = HistoryBytes - bytes;
        if (_search.From != (Changes.Start, _trimmed) || _search.Bytes > excess)
        {
            _search = ((Changes.Start, _trimmed), Changes.Start, 0);
        }

        for (var rows = 0; rows < SearchedPerSliceMax; rows++, Scanner.Steps++)
        {
            var revision = MainAt(_search.Next);
            if (revision > revisionMax)
            {
                return revisionMax;
            }

            var freed = _search.Bytes + HistoryBytesOf(Changes[_search.Next]);
            if (freed > excess)
            {
                return revision - 1;
            }

            _search = (_search.From, _search.Next + 1, freed);
        }

        return null;
    }

    /// <summary>Moves a batch of rows out of a sparsely used memory chunk, so that the chunk can be reused.</summary>
    /// <returns>Whether there are more rows to move.</returns>
    public bool MoveSlice(long epoch)
    {
        Tree.Epoch = epoch;
        if (Rows.ReleaseSurplusNodes(epoch) is { } released)
        {
            Tree.MoveNodes(released);
        }

        for (var done = 0; done < MovedPerSliceMax; done++)
        {
            var row = Rows.NextToMove();
            if (row == 0)
            {
                return false;
            }

            Move(row, epoch);
        }

        return true;
    }

    /// <summary>
    /// Whether compaction to this revision has work left. It does if the change queue has a row from an earlier
    /// revision, or a row from this revision whose older versions have not been dropped yet.
    /// </summary>
    private bool HasWork(long revision) =>
        MainAt(Changes.Start) < revision || MainAt(Math.Max(_trimmed, Changes.Start)) <= revision;

    private long QueuedBytesFrom(long position) => Math.Max(0, Changes.End - position) * ChangeQueue.EntryBytes;

    private long MainAt(long position) => position < Changes.End ? Rows.Head(Changes[position]).Main : long.MaxValue;

    private long HistoryBytesOf(ulong row) => ChangeQueue.EntryBytes + (IsSuperseding(row) ? BytesObsoletedBy(row) : 0);

    private bool IsSuperseding(ulong row) => (Rows.Head(row).Flags & RowFlags.Superseding) != 0;

    /// <summary>Adds a version of a key. Returns the address of the previous version, or 0.</summary>
    private ulong Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header, bool isDelta = false)
    {
        Invariant.Holds(key.Length <= ushort.MaxValue, "A key has at most 65,535 bytes.");
        var newest = Tree.Locate(key);
        var row = Rows.AllocateRow(key.Length, value.Length);
        ref var head = ref Rows.Head(row);
        head.Older = newest;
        head.Newer = 0;
        head.Main = header.Mod.Main;
        head.CreateRevision = header.CreateRevision;
        head.Version = header.Version;
        head.Lease = header.Lease;
        head.Sub = header.Mod.Sub;
        head.ValueLength = value.Length;
        head.KeyLength = (ushort)key.Length;
        head.Kind = header.IsTombstone ? RowKind.Tombstone : isDelta ? RowKind.Delta : RowKind.Value;
        head.Flags = RowFlags.Queued;
        var body = Rows.Body(row);
        key.CopyTo(body);
        value.CopyTo(body[key.Length..]);

        var wasLive = false;
        if (newest == 0)
        {
            Tree.InsertLocated(row);
        }
        else
        {
            ref var before = ref Rows.Head(newest);
            Invariant.Holds(
                (head.Main, head.Sub).CompareTo((before.Main, before.Sub)) > 0, "Versions of a key rise.");
            before.Newer = row;
            wasLive = before.Kind != RowKind.Tombstone;
            Tree.ReplaceLocated(row);
        }

        LiveKeys += (header.IsTombstone ? 0 : 1) - (wasLive ? 1 : 0);
        if (header.IsTombstone || !wasLive)
        {
            Counter.Record(key, header.Mod.Main, isCreated: !header.IsTombstone);
        }

        if (!wasLive)
        {
            _deleted.OnCreated(key, header.Mod.Main);
        }

        if (isDelta)
        {
            HasHadDeltas = true;

            // A delta needs the older rows, so they are not obsolete until a complete value or a tombstone follows.
            Invariant.Holds(wasLive, "A delta follows a value.");
        }
        else if (newest != 0 || header.IsTombstone)
        {
            head.Flags |= RowFlags.Superseding;
            _obsoleteBytes += BytesObsoletedBy(row);
        }

        Changes.Add(row);
        return newest;
    }

    /// <summary>
    /// Returns the number of bytes that this row made obsolete: the key's previous value, including any deltas, plus
    /// the row itself if it is a tombstone.
    /// </summary>
    private long BytesObsoletedBy(ulong row)
    {
        long bytes = Rows.Head(row).Kind == RowKind.Tombstone ? Rows.BytesOf(row) : 0;
        for (var older = Rows.Head(row).Older; older != 0 && Rows.Head(older).Kind != RowKind.Tombstone;)
        {
            bytes += Rows.BytesOf(older);
            older = Rows.Head(older).Kind == RowKind.Delta ? Rows.Head(older).Older : 0;
        }

        return bytes;
    }

    /// <summary>Drops all older versions of a row.</summary>
    private void DropOlder(ulong row, long epoch)
    {
        ref var head = ref Rows.Head(row);
        var older = head.Older;
        Volatile.Write(ref head.Older, 0);
        while (older != 0)
        {
            var next = Rows.Head(older).Older;
            _obsoleteBytes -= Rows.BytesOf(older);
            Rows.ReleaseRow(older, epoch);
            older = next;
        }
    }

    private void DropTombstone(ulong row, long epoch)
    {
        ref var head = ref Rows.Head(row);
        if (head.Kind != RowKind.Tombstone)
        {
            return;
        }

        if (head.Newer != 0)
        {
            Volatile.Write(ref Rows.Head(head.Newer).Older, 0);
        }
        else
        {
            var newest = Tree.Locate(Rows.Key(row));
            Invariant.Holds(newest == row, "A row without a newer one is the newest of its key.");
            Tree.RemoveLocated();
        }

        _obsoleteBytes -= Rows.BytesOf(row);
        Rows.ReleaseRow(row, epoch);
    }

    private void Move(ulong from, long epoch)
    {
        ref var head = ref Rows.Head(from);
        var to = Rows.AllocateRow(head.KeyLength, head.ValueLength);
        ref var copy = ref Rows.Head(to);
        copy = head;
        var body = Rows.Body(from);
        body.CopyTo(Rows.Body(to));
        if (head.Kind == RowKind.Separator)
        {
            Tree.MoveSeparator(from, to);
            Rows.ReleaseRow(from, epoch);
            return;
        }

        if (head.Older != 0)
        {
            Rows.Head(head.Older).Newer = to;
        }

        if (head.Newer != 0)
        {
            Volatile.Write(ref Rows.Head(head.Newer).Older, to);
        }
        else
        {
            Invariant.Holds(Tree.Locate(Rows.Key(from)) == from, "A row without a newer one is the newest of its key.");
            Tree.ReplaceLocated(to);
        }

        if ((head.Flags & RowFlags.Queued) != 0)
        {
            Changes.Move(head, from, to);
            head.Flags = RowFlags.None;
        }

        Rows.ReleaseRow(from, epoch);
    }
}

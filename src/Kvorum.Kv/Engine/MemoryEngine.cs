using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// The default, in-memory engine. It stores rows in large arenas instead of heap objects, and its views are cheap and
/// never block a write. Durability comes only from the Raft log and snapshots.
/// </summary>
/// <remarks>
/// Rows carry revisions, so a view needs no copy: it skips rows above its revision. To keep the memory that it reads
/// from being reused, a view pins a <see cref="PublishedState"/>. Released memory is reused only when no state
/// published before the release is still pinned. src/Kvorum.Kv/DESIGN.md has the rationale and measurements.
/// </remarks>
internal sealed class MemoryEngine : DisklessEngine, IDeltaEngine
{
    private const long EmptyRevision = 1;

    /// <summary>
    /// Superseded states that open views were still reading when a newer state was published, oldest first.
    /// </summary>
    private readonly Queue<PublishedState> _pinned = new();

    private RowStore _store = new();
    private PublishedState _newest;
    private long _stagedCompacted;
    private long _bytesGoal = long.MaxValue;

    internal MemoryEngine()
    {
        _newest = new PublishedState(_store, 1, LogIndex.Zero, EmptyRevision, 0, 0);
        _store.Tree.Epoch = _newest.Epoch;
    }

    public LogIndex Applied => Newest.Applied;

    public long Revision => Newest.Revision;

    public long CompactedRevision => Newest.Compacted;

    public long KeyCount => Newest.KeyCount;

    public long BytesUsed => Newest.Store.BytesHeld;

    public long DataBytes => Newest.Store.DataBytes;

    public long HistoryBytes => Newest.Store.HistoryBytes;

    public int ListBytesPerDelta { get; internal init; } = IDeltaEngine.ListBytesPerDeltaDefault;

    /// <inheritdoc cref="RowScanner.Steps"/>
    internal long Steps => _store.Scanner.Steps;

    private PublishedState Newest => Volatile.Read(ref _newest);

    public static IEngine Create() => new MemoryEngine();

    public bool TryGetNewest(ReadOnlySpan<byte> key, out Row row)
    {
        var newest = _store.Tree.Find(key);
        if (newest == 0 || _store.Rows.Head(newest).Kind == RowKind.Tombstone)
        {
            row = default;
            return false;
        }

        row = _store.Rows.RowAt(newest);
        return true;
    }

    public void ScanNewest<TVisitor>(in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct =>
        _store.Scanner.Scan(range, _newest.Revision, viewRevision: null, ref visitor);

    public long? FindNewestCount(in KeyRange range) => _store.Counter.FindNewest(range);

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header)
    {
        CheckStaged(header.Mod.Main);
        _store.Put(key, value, header);
    }

    public void PutDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header)
    {
        CheckStaged(header.Mod.Main);
        _store.Put(key, delta.Encoded, header, isDelta: true);
    }

    public void Delete(ReadOnlySpan<byte> key, Revision revision)
    {
        CheckStaged(revision.Main);
        _store.Delete(key, revision);
    }

    public void Compact(long revision) => _stagedCompacted = Math.Max(_stagedCompacted, revision);

    public long FindCompaction(long bytes) => Math.Min(_store.FindCompaction(bytes), Revision);

    public long? FindCompactionKeeping(long bytes, long revisionMax) =>
        _store.FindCompactionKeeping(bytes, Math.Min(revisionMax, Revision));

    public void LimitWaste(long bytesUsed) => Volatile.Write(ref _bytesGoal, bytesUsed);

    public void Publish(LogIndex applied, long revision)
    {
        var before = _newest;
        if (before.Store == _store)
        {
            Invariant.Holds(revision >= before.Revision, "The published revision does not fall.");
        }
        else
        {
            _store.EndLoading(_stagedCompacted);
            _pinned.Clear();
        }

        Invariant.Holds(_stagedCompacted <= revision, "The compacted revision is at most the published one.");
        Enter(new PublishedState(_store, before.Epoch + 1, applied, revision, _stagedCompacted, _store.LiveKeys));
    }

    public bool DoMaintenance()
    {
        if (_newest.Store != _store)
        {
            return false;
        }

        _store.Rows.BytesGoal = Volatile.Read(ref _bytesGoal);
        RetireUnpinned();
        var oldest = _pinned.TryPeek(out var held) ? held : _newest;
        var hasMore = _store.CompactSlice(oldest.Compacted, _newest.Epoch);
        if (!hasMore)
        {
            hasMore = _store.MoveSlice(_newest.Epoch);
        }

        if (_store.Rows.HasReleased && _pinned.Count == 0)
        {
            // Released memory is reclaimed only after the epoch has advanced. A write would advance it, but may not
            // come for a long time, so publish the same state again with the next epoch.
            Enter(new PublishedState(
                _store, _newest.Epoch + 1, _newest.Applied, _newest.Revision, _newest.Compacted, _newest.KeyCount));
            // Defragmentation pauses while too many released chunks await reclamation. If they are reclaimed now and
            // memory use is still above the goal, report that there is more work.
            hasMore |= !_store.Rows.HasReleased && BytesUsed > _store.Rows.BytesGoal;
        }

        return hasMore;
    }

    public LogIndex Flush() => LogIndex.Zero;

    public IEngineView OpenView()
    {
        while (true)
        {
            // TryEnter fails if a newer state has replaced this one and this one has been released. Retry with the
            // newer state.
            var newest = Newest;
            if (newest.TryEnter())
            {
                return new MemoryView(newest);
            }
        }
    }

    public void Clear()
    {
        _store = new RowStore();
        _stagedCompacted = 0;
    }

    public void Discard()
    {
        Clear();
        _pinned.Clear();
        Enter(new PublishedState(new RowStore(), _newest.Epoch + 1, Applied, Revision, CompactedRevision, KeyCount));
    }

    public void Load(in Row row) => _store.Load(row.Key, row.Value, row.Header);

    public void LoadDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header) =>
        _store.Load(key, delta.Encoded, header, isDelta: true);

    public void LoadCompacted(long revision) => _stagedCompacted = revision;

    /// <summary>Releases the engine's rows. Views that are still open remain valid.</summary>
    public void Dispose() => Clear();

    private void CheckStaged(long main)
    {
        var published = _newest.Store == _store ? _newest.Revision : 0;
        Invariant.Holds(main > published, "A staged revision is above the published one.");
    }

    private void Enter(PublishedState state)
    {
        var before = _newest;
        Volatile.Write(ref _newest, state);
        if (before.Store == state.Store && !before.TryRetire())
        {
            _pinned.Enqueue(before);
        }

        RetireUnpinned();
    }

    private void RetireUnpinned()
    {
        while (_pinned.TryPeek(out var oldest) && oldest.TryRetire())
        {
            _pinned.Dequeue();
        }

        var openEpoch = _pinned.TryPeek(out var open) ? open.Epoch : _newest.Epoch;
        _newest.Store.Rows.Reclaim(openEpoch);
        _newest.Store.Tree.Epoch = _newest.Epoch;
    }
}

using System.Buffers;
using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// A read-only, point-in-time view of a <see cref="MemoryEngine"/>. It keeps a reference to one version of the engine's
/// state, and copies no data.
/// </summary>
internal sealed class MemoryView(PublishedState state) : IEngineView
{
    private PublishedState? _state = state;

    public LogIndex Applied => Open.Applied;

    public long Revision => Open.Revision;

    public long CompactedRevision => Open.Compacted;

    public bool MayHaveDeltas => Open.Store.HasHadDeltas;

    /// <summary>
    /// The number of keys that scans have examined without returning them. Exact if only one thread scans.
    /// </summary>
    public long SkippedKeys { get; private set; }

    private PublishedState Open
    {
        get
        {
            var open = _state;
            ObjectDisposedException.ThrowIf(open is null, this);
            return open;
        }
    }

    public bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row)
    {
        var open = Check(atRevision);
        var store = open.Store;
        var found = store.Scanner.VersionAt(store.Tree.Find(key), atRevision);
        if (found == 0 || store.Rows.Head(found).Kind == RowKind.Tombstone)
        {
            row = default;
            return false;
        }

        row = store.Rows.RowAt(found);
        return true;
    }

    public void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Check(atRevision);
        SkippedKeys += open.Store.Scanner.Scan(range, atRevision, open.Revision, ref visitor);
    }

    public long Count(in KeyRange range, long atRevision) =>
        Check(atRevision).Store.Counter.Count(this, range, atRevision);

    public bool KnowsCount(in KeyRange range) => Check(Revision).Store.Counter.Knows(range, Revision);

    public bool TryScanBackward<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Check(atRevision);
        open.Store.Scanner.ScanBackward(range, atRevision, open.Revision, ref visitor);
        return true;
    }

    public void ScanAll<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => ScanHistory(KeyRange.From(default), 0, ref visitor);

    public void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var steps = long.MaxValue;
        TryScanHistory(range, fromRevision, ref steps, ref visitor);
    }

    public bool TryScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref long steps, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Open;
        var store = open.Store;
        var left = steps;
        var versions = ArrayPool<ulong>.Shared.Rent(64);
        try
        {
            var cursor = new KeyTree.Cursor(store.Tree, range.Start, readsAhead: true);
            while (cursor.MoveNext() && !range.EndsBefore(store.Rows.Key(cursor.Row)))
            {
                var count = Collect(open, cursor.Row, fromRevision, left, ref versions);
                left -= Math.Max(count, 1);
                if (left <= 0)
                {
                    return false;
                }

                for (var i = count - 1; i >= 0; i--)
                {
                    if (!visitor.Visit(store.Rows.RowAt(versions[i])))
                    {
                        return true;
                    }
                }
            }

            return true;
        }
        finally
        {
            ArrayPool<ulong>.Shared.Return(versions);
            store.Scanner.Steps += steps - left;
            steps = left;
        }
    }

    public long? ScanChanges<TVisitor>(in KeyRange range, long fromRevision, long skipsMax, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Open;
        var store = open.Store;
        var completeTo = open.Revision;
        var first = store.Changes.Find(new Revision(Math.Max(fromRevision, open.Compacted), 0));
        var position = first;
        for (var end = store.Changes.End; position < end; position++)
        {
            var row = store.Changes[position];
            var main = store.Rows.Head(row).Main;
            var isInRange = range.Contains(store.Rows.Key(row));
            skipsMax -= isInRange ? 0 : 1;
            if (main > open.Revision
                || (isInRange ? IsVisible(open, row) && !visitor.Visit(store.Rows.RowAt(row)) : skipsMax < 0))
            {
                completeTo = Math.Min(main - 1, completeTo);
                break;
            }
        }

        store.Scanner.Steps += position - first;
        return completeTo;
    }

    public void Dispose() => Interlocked.Exchange(ref _state, null)?.Leave();

    /// <summary>
    /// Whether a row is still visible after compaction. Rows after the compacted revision are visible. At the compacted
    /// revision itself, only the last change to each key is visible.
    /// </summary>
    private static bool IsVisible(PublishedState open, ulong row)
    {
        var store = open.Store;
        return store.Rows.Head(row).Main > open.Compacted
            || store.Rows.Head(store.Scanner.VersionAt(store.Tree.Find(store.Rows.Key(row)), open.Compacted)).Sub
            == store.Rows.Head(row).Sub;
    }

    /// <summary>
    /// Collects the visible versions of a key, newest first. Compacted rows are omitted even if they are still in
    /// memory, because results must not depend on the progress of background compaction.
    /// </summary>
    private static int Collect(
        PublishedState open, ulong newest, long fromRevision, long countMax, ref ulong[] versions)
    {
        var store = open.Store;
        var count = 0;
        var row = store.Scanner.VersionAt(newest, open.Revision);
        while (row != 0 && store.Rows.Head(row).Main >= fromRevision && count < countMax)
        {
            ref var head = ref store.Rows.Head(row);
            var isLast = head.Main <= open.Compacted;
            var isDropped = head.Main < open.Compacted;
            if (isDropped && head.Kind == RowKind.Tombstone)
            {
                break;
            }

            if (count == versions.Length)
            {
                var longer = ArrayPool<ulong>.Shared.Rent(count * 2);
                versions.CopyTo(longer, 0);
                ArrayPool<ulong>.Shared.Return(versions);
                versions = longer;
            }

            versions[count++] = row;
            row = isLast ? 0 : Volatile.Read(ref head.Older);
        }

        return count;
    }

    private PublishedState Check(long atRevision)
    {
        var open = Open;
        ArgumentOutOfRangeException.ThrowIfGreaterThan(atRevision, open.Revision);
        ArgumentOutOfRangeException.ThrowIfLessThan(atRevision, open.Compacted);
        return open;
    }
}

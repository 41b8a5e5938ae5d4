using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.RocksDb;

/// <summary>
/// A read-only view of a <see cref="RocksEngine"/>. The view holds a reference to one <c>PublishedRocksState</c>.
/// </summary>
internal sealed class RocksView(PublishedRocksState published) : IEngineView
{
    private PublishedRocksState? _published = published;

    public LogIndex Applied => Open.State.Applied;

    public long Revision => Open.State.Revision;

    public long CompactedRevision => Open.State.Compacted;

    /// <summary>The number of rows read by history scans. Tests use it to check their cost.</summary>
    internal long HistorySteps { get; private set; }

    private PublishedRocksState Open
    {
        get
        {
            var open = _published;
            ObjectDisposedException.ThrowIf(open is null, this);
            return open;
        }
    }

    public bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row)
    {
        var open = Check(atRevision);
        row = default;
        var stored = GetNewest(open, key);
        if (stored is not null && Rows.Header(stored).Mod.Main <= atRevision)
        {
            row = open.Reader.Read(key.ToArray(), stored);
            return true;
        }

        return atRevision < open.State.Revision && new PastReader(open, atRevision).TryGetOld(key, out row);
    }

    public void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Check(atRevision);
        using var values = new ValueCursor(open, range, isFullScan: false);
        var reader = open.Reader.InOrder(values);
        if (atRevision == open.State.Revision)
        {
            using var newest = open.OpenCursor(Table.Newest, range);
            ScanNewest(newest, newest.SeekFirst(), reader, ref visitor);
        }
        else
        {
            new PastReader(open, atRevision).Scan(range, reader, ref visitor);
        }
    }

    public long Count(in KeyRange range, long atRevision) =>
        Check(atRevision).Caches.Counter.Count(this, range, atRevision);

    public bool KnowsCount(in KeyRange range) => Check(Revision).Caches.Counter.Knows(range, Revision);

    public bool TryScanBackward<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Check(atRevision);
        if (atRevision < open.State.Revision)
        {
            new PastReader(open, atRevision).ScanBackward(range, ref visitor);
            return true;
        }

        using var newest = open.OpenCursor(Table.Newest, range);
        var isAtKey = newest.SeekLast();
        while (isAtKey && visitor.Visit(open.Reader.Read(newest.Key[Keys.PrefixBytes..], newest.Value)))
        {
            isAtKey = newest.MovePrevious();
        }

        return true;
    }

    public void ScanAll<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var steps = long.MaxValue;
        ScanHistory(KeyRange.From(default), 0, isFullScan: true, ref steps, ref visitor);
    }

    public void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var steps = long.MaxValue;
        TryScanHistory(range, fromRevision, ref steps, ref visitor);
    }

    public bool TryScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref long steps, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        ScanHistory(range, fromRevision, isFullScan: false, ref steps, ref visitor);
        return steps >= 0;
    }

    public long? ScanChanges<TVisitor>(in KeyRange range, long fromRevision, long skipsMax, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Open;
        var generation = open.State.Generation;
        var last = new Revision(Math.Max(fromRevision, Math.Max(open.State.Compacted, 1)) - 1, int.MaxValue);
        if (last.Main + 1 < open.IndexedFrom)
        {
            return null;
        }

        var start = Keys.Change(generation, new Revision(last.Main + 1, 0));
        using var blocks = open.Iterate(start, Keys.Plain(generation, Table.Changes + 1, []));
        for (var isAtKey = blocks.Seek(start); isAtKey; isAtKey = blocks.MoveNext())
        {
            for (var rest = blocks.Value; !rest.IsEmpty;)
            {
                // Skip changes that are not after the last one seen: the first block may begin before the start
                // revision, and a rebuilt index may list a change twice.
                var key = ChangeBlock.Take(ref rest, out var revision, out var isDelete);
                if (revision.CompareTo(last) <= 0)
                {
                    continue;
                }

                last = revision;
                HistorySteps++;
                var isInRange = range.Contains(key);
                skipsMax -= isInRange ? 0 : 1;
                if (isInRange
                    ? TryGetChange(open, key, revision, isDelete, out var row) && !visitor.Visit(row)
                    : skipsMax < 0)
                {
                    return revision.Main - 1;
                }
            }
        }

        return open.State.Revision;
    }

    public void Dispose() => Interlocked.Exchange(ref _published, null)?.Release();

    /// <summary>Visits the latest version of each key, starting at the cursor's position.</summary>
    internal static void ScanNewest<TVisitor>(
        IForwardCursor cursor, bool isAtKey, RowReader reader, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        while (isAtKey && visitor.Visit(reader.Read(cursor.Key[Keys.PrefixBytes..], cursor.Value)))
        {
            isAtKey = cursor.MoveNext();
        }
    }

    private static byte[]? GetNewest(PublishedRocksState open, ReadOnlySpan<byte> key) =>
        open.Database.Get(open.Reads, Keys.Plain(open.State.Generation, Table.Newest, key));

    /// <returns>
    /// False if the change was made at the compacted revision, and the same revision changed the key again afterwards.
    /// </returns>
    private static bool TryGetChange(
        PublishedRocksState open, ReadOnlySpan<byte> key, Revision revision, bool isDelete, out Row row)
    {
        var isCompacted = revision.Main == open.State.Compacted;
        var newest = isDelete && !isCompacted ? null : GetNewest(open, key);
        var mod = newest is null ? default : Rows.Header(newest).Mod;
        row = newest is not null && mod == revision ? open.Reader.Read(key, newest)
            : new Row(key, default, new RowHeader(revision, 0, 0, 0, IsTombstone: true));
        if (mod == revision || (isDelete && !isCompacted))
        {
            return true;
        }

        if (isCompacted)
        {
            using var history = new PastReader(open, revision.Main).OpenHistory(key);
            if (mod.Main == revision.Main || !history.SeekLast() || Keys.RevisionOfHistory(history.Key) != revision)
            {
                return false;
            }
        }

        var stored = open.Database.Get(open.Reads, Keys.History(open.State.Generation, key, revision))
            ?? throw new EngineCorruptException("The engine's files are corrupt: a row of the history is missing.");
        row = open.Reader.Read(key, stored.AsSpan(Rows.HistoryPrefixBytes), isDelete);
        return true;
    }

    /// <summary>
    /// Visits the history of a range. Compacted rows are omitted even if they are still stored, because results must
    /// not depend on the progress of background compaction.
    /// </summary>
    /// <param name="steps">The remaining row budget. It becomes negative if the scan stops for lack of budget.</param>
    private void ScanHistory<TVisitor>(
        in KeyRange range, long fromRevision, bool isFullScan, ref long steps, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Open;
        var compacted = open.State.Compacted;
        using var walk = new RowWalk(open, range, isFullScan);
        using var values = new ValueCursor(open, range, isFullScan);
        var reader = open.Reader.InOrder(values);

        // Delay visiting a tombstone at the compacted revision until the next row is known. The tombstone must be
        // omitted if the same revision put the key again.
        byte[]? waitingKey = null;
        var waiting = default(RowHeader);
        var wantsMore = true;
        while (wantsMore && walk.MoveNext(fromRevision))
        {
            steps--;
            if (steps < 0)
            {
                break;
            }

            var header = walk.Header;
            if (waitingKey is not null)
            {
                var isPutAgain = header.Mod.Main <= compacted && walk.Key.SequenceEqual(waitingKey);
                if (!isPutAgain)
                {
                    wantsMore = visitor.Visit(new Row(waitingKey, default, waiting));
                }

                waitingKey = null;
            }

            if (!wantsMore || walk.Since <= compacted || header.Mod.Main < fromRevision
                || (header.IsTombstone && header.Mod.Main < compacted))
            {
                continue;
            }

            if (header.IsTombstone && header.Mod.Main == compacted)
            {
                waitingKey = walk.Key.ToArray();
                waiting = header;
            }
            else
            {
                wantsMore = visitor.Visit(walk.Read(reader));
            }
        }

        if (waitingKey is not null && steps >= 0)
        {
            visitor.Visit(new Row(waitingKey, default, waiting));
        }

        HistorySteps += walk.Steps;
    }

    private PublishedRocksState Check(long atRevision)
    {
        var open = Open;
        ArgumentOutOfRangeException.ThrowIfGreaterThan(atRevision, open.State.Revision);
        ArgumentOutOfRangeException.ThrowIfLessThan(atRevision, open.State.Compacted);
        return open;
    }
}

using System.Buffers.Binary;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.RocksDb;

/// <summary>A view of a <see cref="RocksEngine"/>: the moment it holds.</summary>
internal sealed class RocksView(Moment moment) : IEngineView
{
    private Moment? _moment = moment;

    public LogIndex Applied => Open.State.Applied;

    public long Revision => Open.State.Revision;

    public long CompactedRevision => Open.State.Compacted;

    /// <summary>Rows read by history scans, by which tests bound the work.</summary>
    internal long HistorySteps { get; private set; }

    private Moment Open
    {
        get
        {
            var open = _moment;
            ObjectDisposedException.ThrowIf(open is null, this);
            return open;
        }
    }

    public bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row)
    {
        var open = Check(atRevision);
        row = default;
        var stored = open.Database.Get(open.Reads, Keys.Plain(open.State.Generation, Table.Newest, key));
        if (stored is not null && Rows.Header(stored).Mod.Main <= atRevision)
        {
            row = open.Reader.Read(key.ToArray(), stored);
            return true;
        }

        return atRevision < open.State.Revision && TryGetOld(open, key, atRevision, out row);
    }

    public void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Check(atRevision);
        using var newest = open.Database.OpenCursor(open.Reads);
        using var values = new ValueCursor(open.Database, open.Reads, seeksAgain: false);
        var reader = open.Reader.InOrder(values);
        if (atRevision == open.State.Revision)
        {
            ScanNewest(newest, reader, range, ref visitor);
            return;
        }

        using var history = open.Database.OpenCursor(open.Reads);
        var walk = new RowWalk(history, newest, reader, range);
        while (walk.MoveNext())
        {
            if (walk.Header.Mod.Main <= atRevision && atRevision < walk.Since && !walk.Header.IsTombstone
                && !visitor.Visit(walk.Row))
            {
                return;
            }
        }
    }

    public long Count(in KeyRange range, long atRevision) => Check(atRevision).Counter.Count(this, range, atRevision);

    public bool TryScanBackward<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Check(atRevision);
        var generation = open.State.Generation;
        using var cursor = open.Database.OpenCursor(open.Reads);
        var end = range.IsUnbounded ? null : range.End.ToArray();
        var newest = KeyBefore(cursor, generation, Table.Newest, end);
        if (atRevision == open.State.Revision)
        {
            var isAtKey = newest is not null;
            while (isAtKey && cursor.Key[Keys.PrefixBytes..] is var key && range.Start.SequenceCompareTo(key) <= 0
                && visitor.Visit(open.Reader.Read(key, cursor.Value)))
            {
                isAtKey = cursor.MovePrevious() && Keys.IsIn(cursor.Key, generation, Table.Newest);
            }

            return true;
        }

        // A key that was deleted after the revision is in the history only.
        var old = KeyBefore(cursor, generation, Table.History, end);
        while (true)
        {
            var order = newest.AsSpan().SequenceCompareTo(old);
            var key = order >= 0 ? newest : old;
            if (key is null || range.Start.SequenceCompareTo(key) > 0
                || (TryGet(key, atRevision, out var row) && !visitor.Visit(row)))
            {
                return true;
            }

            newest = order >= 0 ? KeyBefore(cursor, generation, Table.Newest, key) : newest;
            old = order <= 0 ? KeyBefore(cursor, generation, Table.History, key) : old;
        }
    }

    public void ScanAll<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => ScanHistory(KeyRange.From(default), 0, ref visitor);

    public void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var open = Open;
        var reads = open.CreateWalkReads();
        try
        {
            using var history = open.Database.OpenCursor(reads);
            using var newest = open.Database.OpenCursor(reads);
            using var values = new ValueCursor(open.Database, reads, seeksAgain: true);
            var isEveryRow = fromRevision <= open.State.Compacted + 1;
            var walk = new RowWalk(history, newest, isEveryRow ? open.Reader.InOrder(values) : open.Reader, range);
            ScanHistory(walk, open.State.Compacted, fromRevision, ref visitor);
            HistorySteps += walk.Steps;
        }
        finally
        {
            Native.rocksdb_readoptions_destroy(reads);
        }
    }

    public void Dispose() => Interlocked.Exchange(ref _moment, null)?.LetGo();

    /// <summary>Visits the newest rows of a range, from wherever the cursor reads.</summary>
    internal static void ScanNewest<TVisitor>(
        Cursor cursor, RowReader reader, in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var isAtKey = cursor.Seek(Keys.Plain(reader.Generation, Table.Newest, range.Start));
        while (isAtKey && Keys.IsIn(cursor.Key, reader.Generation, Table.Newest))
        {
            var key = cursor.Key[Keys.PrefixBytes..];
            var stored = cursor.Value;
            if (range.EndsBefore(key) || !visitor.Visit(reader.Read(key, stored)))
            {
                return;
            }

            isAtKey = cursor.MoveNext();
        }
    }

    /// <summary>
    /// Leaves out what the compacted revision has dropped, even where it is still stored: how far the background work
    /// has come must not show.
    /// </summary>
    private static void ScanHistory<TVisitor>(
        RowWalk walk, long compacted, long fromRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        // A tombstone of the compacted revision itself counts unless that revision put the key again: the next row
        // tells.
        byte[]? waitingKey = null;
        var waiting = default(RowHeader);
        while (walk.MoveNext(fromRevision))
        {
            var header = walk.Header;
            if (waitingKey is not null)
            {
                var isDropped = header.Mod.Main <= compacted && walk.Key.SequenceEqual(waitingKey);
                if (!isDropped && !visitor.Visit(new Row(waitingKey, default, waiting)))
                {
                    return;
                }

                waitingKey = null;
            }

            if (walk.Since <= compacted || header.Mod.Main < fromRevision
                || (header.IsTombstone && header.Mod.Main < compacted))
            {
                continue;
            }

            if (header.IsTombstone && header.Mod.Main == compacted)
            {
                (waitingKey, waiting) = (walk.Key.ToArray(), header);
            }
            else if (!visitor.Visit(walk.Row))
            {
                return;
            }
        }

        if (waitingKey is not null)
        {
            visitor.Visit(new Row(waitingKey, default, waiting));
        }
    }

    /// <summary>The last key of a table before an end, or of all without one; null when there is none.</summary>
    private static byte[]? KeyBefore(Cursor cursor, uint generation, Table table, byte[]? end)
    {
        var sought = end is null ? Keys.Plain(generation, table + 1, default)
            : table is Table.History ? Keys.HistoryStart(generation, end)
            : Keys.Plain(generation, table, end);
        if (!cursor.SeekBefore(sought) || !Keys.IsIn(cursor.Key, generation, table))
        {
            return null;
        }

        var key = cursor.Key.ToArray();
        return table is Table.History ? key[..Keys.ReadHistory(cursor.Key, key, out _)] : key[Keys.PrefixBytes..];
    }

    /// <summary>The last row of the history at or before a revision, if the key existed then.</summary>
    private static bool TryGetOld(Moment open, ReadOnlySpan<byte> key, long atRevision, out Row row)
    {
        row = default;
        using var cursor = open.Database.OpenCursor(open.Reads);
        var sought = Keys.History(open.State.Generation, key, new Revision(atRevision, int.MaxValue));
        if (!cursor.SeekBack(sought) || cursor.Key.Length != sought.Length
            || !cursor.Key[..^Keys.RevisionBytes].SequenceEqual(sought.AsSpan()[..^Keys.RevisionBytes]))
        {
            return false;
        }

        var stored = cursor.Value;
        var since = BinaryPrimitives.ReadInt64LittleEndian(stored);
        if (since <= atRevision) // Tombstones are below every revision.
        {
            return false;
        }

        row = open.Reader.Read(key.ToArray(), LargeArray.Copy(stored[8..]));
        return true;
    }

    private Moment Check(long atRevision)
    {
        var open = Open;
        ArgumentOutOfRangeException.ThrowIfGreaterThan(atRevision, open.State.Revision);
        ArgumentOutOfRangeException.ThrowIfLessThan(atRevision, open.State.Compacted);
        return open;
    }
}

using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Reads the store as it was at an earlier revision, by combining the current version of each key with the history
/// table.
/// </summary>
internal readonly struct PastReader(PublishedRocksState published, long revision)
{
    /// <summary>
    /// Gets a key's row as of the revision from the history table. Returns false if the key did not exist then.
    /// </summary>
    public bool TryGetOld(ReadOnlySpan<byte> key, out Row row)
    {
        using var history = OpenHistory(key);

        // Each history row starts with the revision that replaced it. A tombstone stores -1 there, so it never counts
        // as an existing key.
        var exists = history.SeekLast() && BinaryPrimitives.ReadInt64LittleEndian(history.Value) > revision;
        row = exists
            ? published.Reader.Read(key.ToArray(), LargeArray.Copy(history.Value[Rows.HistoryPrefixBytes..]))
            : default;
        return exists;
    }

    /// <summary>Opens a cursor over one key's history rows up to the revision.</summary>
    public Cursor OpenHistory(ReadOnlySpan<byte> key) => new(
        published, Keys.HistoryStart(published.State.Generation, key),
        Keys.History(published.State.Generation, key, new Revision(revision, int.MaxValue)));

    public void Scan<TVisitor>(in KeyRange range, RowReader reader, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        using var walk = new RowWalk(published, range);
        var run = NewRun();
        while (walk.MoveNext(revision, revision))
        {
            var isWritten = walk.Header.Mod.Main <= revision;
            if (isWritten && (walk.Header.IsTombstone || walk.Since <= revision))
            {
                if (run.Extend(walk.Key, walk.Header.Mod.Main) is { } known)
                {
                    walk.SkipTo(known.End);
                }

                continue;
            }

            run.End();
            if (isWritten && !visitor.Visit(walk.Read(reader)))
            {
                return;
            }
        }

        run.End();
    }

    /// <summary>
    /// Visits a range in descending order. It merges both tables, because a key that was deleted after the revision
    /// exists only in the history.
    /// </summary>
    public void ScanBackward<TVisitor>(in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        using var newest = published.OpenCursor(Table.Newest, range);
        using var history = published.OpenCursor(Table.History, range);
        var run = NewRun();
        var hasNewest = newest.SeekLast();
        var old = history.SeekLast() ? Keys.KeyOfHistory(history.Key) : null;
        while (hasNewest || old is not null)
        {
            var order = !hasNewest ? -1 : old is null ? 1 : newest.Key[Keys.PrefixBytes..].SequenceCompareTo(old);
            var key = order >= 0 ? newest.Key[Keys.PrefixBytes..] : old;
            var last = order >= 0 ? Rows.Header(newest.Value).Mod : Keys.RevisionOfHistory(history.Key);
            if (order < 0 && last.Main <= revision)
            {
                key = run.Extend(key, last.Main) is { } known ? known.Start : key;
            }
            else
            {
                run.End();
                if (last.Main <= revision
                    ? !visitor.Visit(published.Reader.Read(key, newest.Value))
                    : TryGetOld(key, out var row) && !visitor.Visit(row))
                {
                    return;
                }
            }

            if (order <= 0)
            {
                var isAtKey = history.SeekBefore(Keys.HistoryStart(published.State.Generation, key));
                old = isAtKey ? Keys.KeyOfHistory(history.Key) : null;
            }

            hasNewest = order >= 0 ? newest.MovePrevious() : hasNewest;
        }

        run.End();
    }

    private DeletedRun NewRun() =>
        new(published.Caches.DeletedKeys, revision, published.State.Revision, stepsPerSearch: 4);
}

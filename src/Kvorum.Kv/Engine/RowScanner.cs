namespace Kvorum.Kv;

/// <summary>Reads the rows of a <see cref="RowStore"/> as of a revision, on any thread.</summary>
internal sealed class RowScanner(KeyTree tree, Arena rows, ChangeQueue changes, DeletedRanges deleted)
{
    /// <summary>
    /// The approximate cost, in rows visited, of one binary search in the cache of deleted ranges or in the change
    /// queue.
    /// </summary>
    private const int StepsPerSearch = 16;

    /// <summary>
    /// The number of rows that reads and compactions have examined, for tests. Exact if only one thread reads.
    /// </summary>
    public long Steps { get; set; }

    /// <summary>
    /// Returns the address of the version that a key had at a revision; 0 if there is none. <c>newest</c> is the
    /// address of the key's latest version.
    /// </summary>
    public ulong VersionAt(ulong newest, long revision) =>
        newest == 0 || rows.Head(newest).Main <= revision ? newest : OldVersionAt(newest, revision);

    /// <summary>Visits each key in a range that existed at the given revision.</summary>
    /// <param name="viewRevision">
    /// The revision of the reader's view; null for the writer, which also sees its writes that are not visible to
    /// readers yet.
    /// </param>
    /// <returns>The number of keys that were examined but skipped.</returns>
    public long Scan<TVisitor>(in KeyRange range, long revision, long? viewRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var visited = 0L;
        var skipped = 0L;
        var cursor = new KeyTree.Cursor(tree, range.Start);
        var hasKey = cursor.MoveNext();
        for (; hasKey && !range.EndsBefore(rows.Key(cursor.Row)); visited++)
        {
            var row = viewRevision is null ? cursor.Row : VersionAt(cursor.Row, revision);
            hasKey = IsLive(row)
                ? visitor.Visit(rows.RowAt(row)) && cursor.MoveNext()
                : Skip(ref cursor, range, revision, viewRevision ?? long.MaxValue, ref skipped);
        }

        Steps += visited + skipped;
        return skipped;
    }

    public void ScanBackward<TVisitor>(in KeyRange range, long revision, long viewRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var run = new DeletedRun(deleted, revision, viewRevision, StepsPerSearch);
        var steps = 0L;
        var newest = tree.FindBeforeEnd(range);
        for (; newest != 0 && rows.Key(newest).SequenceCompareTo(range.Start) >= 0; steps++)
        {
            var end = rows.Key(newest);
            if (IsDeletedAt(newest, revision))
            {
                end = run.Extend(end, rows.Head(newest).Main) is { } known ? known.Start : end;
            }
            else
            {
                run.End();
                var row = VersionAt(newest, revision);
                if (IsLive(row) && !visitor.Visit(rows.RowAt(row)))
                {
                    break;
                }
            }

            newest = tree.FindBeforeEnd(KeyRange.Between(default, end));
        }

        run.End();
        Steps += steps;
    }

    /// <summary>
    /// Finds the version that a key had at a revision, by following the links from its latest version to older ones. If
    /// that takes many steps, it also searches the change queue forwards from the revision: the key's first change
    /// after the revision links directly to the wanted version. Whichever search finds the version first ends both.
    /// </summary>
    private ulong OldVersionAt(ulong newest, long revision)
    {
        var row = newest;
        var steps = 0;
        var position = 0L;
        while (row != 0 && rows.Head(row).Main > revision)
        {
            steps++;
            position = steps == StepsPerSearch ? changes.Find(new Revision(revision + 1, 0)) : position + 1;
            var isFound = steps >= StepsPerSearch && rows.Key(changes[position]).SequenceEqual(rows.Key(newest));
            row = Volatile.Read(ref rows.Head(isFound ? changes[position] : row).Older);
        }

        Steps += steps;
        return row;
    }

    /// <summary>
    /// Moves the cursor past its current key, which does not exist at the revision, and past any consecutive deleted
    /// keys that follow it.
    /// </summary>
    /// <param name="steps">Grows by the number of keys that were examined.</param>
    /// <returns>False at the end of the tree.</returns>
    private bool Skip(ref KeyTree.Cursor cursor, scoped in KeyRange scan, long revision, long seen, ref long steps)
    {
        var run = new DeletedRun(deleted, revision, seen, StepsPerSearch);
        var hasKey = true;
        while (hasKey && IsDeletedAt(cursor.Row, revision) && !scan.EndsBefore(rows.Key(cursor.Row)))
        {
            if (run.Extend(rows.Key(cursor.Row), rows.Head(cursor.Row).Main) is { } known)
            {
                cursor = new KeyTree.Cursor(tree, known.End);
            }

            hasKey = cursor.MoveNext();
        }

        var passed = run.Steps;
        run.End();
        steps += Math.Max(passed, 1);
        return passed > 0 ? hasKey : cursor.MoveNext();
    }

    private bool IsLive(ulong row) => row != 0 && rows.Head(row).Kind != RowKind.Tombstone;

    private bool IsDeletedAt(ulong newest, long revision) => !IsLive(newest) && rows.Head(newest).Main <= revision;
}

using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// The rows written since the last compaction, by rising revision: the work list of compaction, and the index in which
/// a watch finds what it has missed.
/// </summary>
/// <remarks>
/// A position is used only once, so views read while the writer adds and removes. A view keeps every row that was in
/// the queue when it was opened.
/// </remarks>
internal sealed class ChangeQueue(Arena arena)
{
    public const int EntryBytes = sizeof(ulong);

    private const int EntriesPerBlock = 1_024;

    private volatile Blocks _blocks = new(0, []);
    private long _start;
    private long _end;

    /// <summary>The position of the first row.</summary>
    public long Start => Volatile.Read(ref _start);

    /// <summary>The position after the last row.</summary>
    public long End => Volatile.Read(ref _end);

    public long BytesHeld =>
        (((End + EntriesPerBlock - 1) / EntriesPerBlock) - (Start / EntriesPerBlock)) * EntriesPerBlock * EntryBytes;

    /// <summary>The row at a position before <see cref="End"/>; 0 if its block was removed meanwhile.</summary>
    public ulong this[long position] =>
        BlockOf(position) is { } block ? Volatile.Read(ref block[position % EntriesPerBlock]) : 0;

    public void Add(ulong row)
    {
        var number = _end / EntriesPerBlock;
        if (number - _blocks.First == _blocks.Items.Length)
        {
            var first = _start / EntriesPerBlock;
            var used = _blocks.Items.AsSpan((int)(first - _blocks.First));
            _blocks = new Blocks(first, [.. used, .. new ulong[]?[used.Length + 1]]);
        }

        (_blocks.Items[number - _blocks.First] ??= new ulong[EntriesPerBlock])[_end % EntriesPerBlock] = row;
        Volatile.Write(ref _end, _end + 1);
    }

    public ulong RemoveFirst()
    {
        var row = this[_start];
        Volatile.Write(ref _start, _start + 1);
        if (_start % EntriesPerBlock == 0)
        {
            _blocks.Items[(_start / EntriesPerBlock) - 1 - _blocks.First] = null;
        }

        return row;
    }

    /// <summary>The position of the first row at or after a revision.</summary>
    public long Find(Revision revision)
    {
        var (low, high) = (Start, End);
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            var isBefore = this[middle] is var row
                && (row == 0 || new Revision(arena.Head(row).Main, arena.Head(row).Sub).CompareTo(revision) < 0);
            (low, high) = isBefore ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    /// <summary>A queued row lies at another address now.</summary>
    public void Move(in RowHead head, ulong from, ulong to)
    {
        var position = Find(new Revision(head.Main, head.Sub));
        Invariant.Holds(position < _end && this[position] == from, "A queued row stands in the queue at its revision.");
        Volatile.Write(ref BlockOf(position).AsSpan()[(int)(position % EntriesPerBlock)], to);
    }

    /// <summary>Restores the order after rows were loaded key by key.</summary>
    /// <param name="compacted">Rows before this revision leave the queue, unless they supersede something.</param>
    public void Order(long compacted)
    {
        for (var loaded = _end; _start < loaded;)
        {
            var row = RemoveFirst();
            ref var head = ref arena.Head(row);
            if (head.Main < compacted && head.Marks == RowMarks.Queued)
            {
                head.Marks = RowMarks.None;
            }
            else
            {
                Add(row);
            }
        }

        var count = (int)(_end - _start);
        var (rows, keys) = (new ulong[count], new long[count]);
        for (var i = 0; i < count; i++)
        {
            keys[i] = arena.Head(rows[i] = RemoveFirst()).Main;
        }

        Array.Sort(keys, rows);
        for (int first = 0, end = 0; first < count; first = end)
        {
            for (var main = keys[first]; end < count && keys[end] == main; end++)
            {
                keys[end] = arena.Head(rows[end]).Sub;
            }

            Array.Sort(keys, rows, first, end - first);
        }

        foreach (var row in rows)
        {
            Add(row);
        }
    }

    private ulong[]? BlockOf(long position) =>
        _blocks is var blocks && (position / EntriesPerBlock) - blocks.First is >= 0 and var index
            ? blocks.Items[index]
            : null;

    /// <param name="First">The number of the first item. Items before the start and after the end are null.</param>
    private sealed record Blocks(long First, ulong[]?[] Items);
}

using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// The rows written since the last compaction, in revision order. Compaction uses it as its work list, and watches use
/// it to find missed events.
/// </summary>
/// <remarks>
/// Positions in the queue are never reused, so read views can use the queue while the writer adds and removes rows.
/// While a view is open, every row that was in the queue when the view was opened stays in memory.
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

    /// <summary>
    /// Returns the row at a position, which must be less than <see cref="End"/>. Returns 0 if the writer has already
    /// removed the block that held that position.
    /// </summary>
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

        ref var block = ref _blocks.Items[number - _blocks.First];
        block ??= new ulong[EntriesPerBlock];
        block[_end % EntriesPerBlock] = row;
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
        var low = Start;
        var high = End;
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            var row = this[middle];
            var isBefore = row == 0 || new Revision(arena.Head(row).Main, arena.Head(row).Sub).CompareTo(revision) < 0;
            if (isBefore)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    /// <summary>Updates the queue's entry for a row that has been moved to another address in the arena.</summary>
    public void Move(in RowHead head, ulong from, ulong to)
    {
        var position = Find(new Revision(head.Main, head.Sub));
        Invariant.Holds(position < _end && this[position] == from, "A queued row is in the queue at its revision.");
        Volatile.Write(ref BlockOf(position).AsSpan()[(int)(position % EntriesPerBlock)], to);
    }

    /// <summary>Sorts the queue by revision, after a snapshot's rows were loaded in key order.</summary>
    /// <param name="compacted">
    /// The compacted revision. Rows that are older are removed from the queue, unless they are tombstones or replace an
    /// older row of their key.
    /// </param>
    public void Order(long compacted)
    {
        for (var loaded = _end; _start < loaded;)
        {
            var row = RemoveFirst();
            ref var head = ref arena.Head(row);
            if (head.Main < compacted && head.Flags == RowFlags.Queued)
            {
                head.Flags = RowFlags.None;
            }
            else
            {
                Add(row);
            }
        }

        var count = (int)(_end - _start);
        var rows = new ulong[count];
        var keys = new long[count];
        for (var i = 0; i < count; i++)
        {
            rows[i] = RemoveFirst();
            keys[i] = arena.Head(rows[i]).Main;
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

    private ulong[]? BlockOf(long position)
    {
        var blocks = _blocks;
        var index = (position / EntriesPerBlock) - blocks.First;
        return index >= 0 ? blocks.Items[index] : null;
    }

    /// <param name="First">The block number of <c>Items[0]</c>. Blocks that hold no part of the queue are null.</param>
    private sealed record Blocks(long First, ulong[]?[] Items);
}

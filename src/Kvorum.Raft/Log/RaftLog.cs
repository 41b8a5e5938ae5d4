namespace Kvorum.Raft;

/// <summary>
/// The replica's log as the core sees it: the terms of all entries after <see cref="Start"/>, and the newest entries
/// themselves, in memory.
/// </summary>
/// <remarks>
/// <para>
/// Entries are stored in blocks whose size is a power of two, aligned by index. Each slot is written once, because
/// messages and the log writer hold slices of blocks. Truncating the tail therefore replaces the block with a copy.
/// </para>
/// <para>
/// The terms of the entire log are run-length encoded as (first index, term). That costs a few bytes per term, and lets
/// term lookups and conflict resolution (paper §5.3) work without reading the disk.
/// </para>
/// </remarks>
internal sealed class RaftLog
{
    /// <summary>
    /// The estimated memory of an entry besides its payload: its slot in a block, and its share of the network frame
    /// that holds the payload.
    /// </summary>
    public const int EntryOverheadBytes = 96;

    /// <summary>
    /// The maximum bytes of evicted entries that the first block of entries may still reference. Above this, the block
    /// is replaced by a copy without them, so that their memory is released.
    /// </summary>
    private const int StaleBytesMax = 512 * 1024;

    private readonly List<LogEntry[]> _blocks = [];
    private readonly List<TermRun> _runs = [];
    private readonly int _blockBits;
    private ulong _firstBlock;

    /// <summary>
    /// The bytes of evicted entries, before <see cref="MemoryFirst"/>, that the first block still references.
    /// </summary>
    private long _staleBytes;

    public RaftLog(EntryId start, int blockBits, long sizeStrideBytes)
    {
        Sizes = new LogSizes(sizeStrideBytes);
        _blockBits = blockBits;
        Reset(start);
    }

    /// <summary>The entry just before the first one of the log.</summary>
    public EntryId Start { get; private set; }

    /// <summary>The last entry; equals <see cref="Start"/> in an empty log.</summary>
    public EntryId Last { get; private set; }

    /// <summary>The first index whose entry is in memory; one past the last if none is.</summary>
    public LogIndex MemoryFirst { get; private set; }

    /// <summary>Bytes of the entries in memory, overhead included.</summary>
    public long MemoryBytes { get; private set; }

    public LogSizes Sizes { get; }

    private int BlockEntries => 1 << _blockBits;

    /// <summary>The entry at <paramref name="index"/>, which must be in memory.</summary>
    public ref readonly LogEntry At(LogIndex index)
    {
        Invariant.Holds(index >= MemoryFirst && index <= Last.Index, "An accessed entry must be in memory.");
        return ref _blocks[BlockOf(index)][SlotOf(index)];
    }

    /// <summary>The term of the entry at <paramref name="index"/>, which must lie in [start, last].</summary>
    public Term TermOf(LogIndex index)
    {
        Invariant.Holds(index >= Start.Index && index <= Last.Index, "A term lookup must be within the log.");
        return index == Start.Index ? Start.Term : _runs[RunOf(index)].Term;
    }

    /// <summary>Whether the log has this entry. <see cref="Start"/> also counts as contained.</summary>
    public bool Contains(EntryId entry) =>
        entry.Index >= Start.Index && entry.Index <= Last.Index && TermOf(entry.Index) == entry.Term;

    /// <summary>
    /// The last entry with an index of at most <paramref name="index"/> and a term of at most <paramref name="term"/>.
    /// </summary>
    /// <returns><see cref="Start"/> when there is none in the log.</returns>
    /// <remarks>Leader and follower both use this to skip a conflicting term in one step (paper §5.3, end).</remarks>
    public EntryId LastAtMost(LogIndex index, Term term)
    {
        index = LogIndex.Min(index, Last.Index);
        for (var run = _runs.Count - 1; run >= 0 && index > Start.Index; run--)
        {
            if (_runs[run].First > index)
            {
                continue;
            }

            if (_runs[run].Term <= term)
            {
                return new EntryId(_runs[run].Term, index);
            }

            index = _runs[run].First.Previous;
        }

        return Start;
    }

    /// <summary>Appends one entry right after the last.</summary>
    public void Append(in LogEntry entry)
    {
        Invariant.Holds(entry.Index == Last.Index.Next, "Entries follow each other without a gap (paper §5.3).");
        Invariant.Holds(entry.Term >= Last.Term, "Terms never decrease in the log (paper §5.3).");

        if (entry.Term != Last.Term || _runs.Count == 0)
        {
            _runs.Add(new TermRun(entry.Index, entry.Term));
        }

        if (_blocks.Count == 0)
        {
            _firstBlock = entry.Index.Value >> _blockBits;
        }

        var block = BlockOf(entry.Index);
        if (block == _blocks.Count)
        {
            _blocks.Add(new LogEntry[BlockEntries]);
        }

        _blocks[block][SlotOf(entry.Index)] = entry;
        MemoryBytes += BytesOf(entry);
        Sizes.Add(entry);
        Last = entry.Id;
    }

    /// <summary>
    /// Replaces the in-memory entries with the given copies. This is needed after the log scan at startup, because the
    /// payloads from that scan point into a reused buffer. Call it before the first call to <c>Slice</c>.
    /// </summary>
    /// <param name="entries">All entries after <see cref="Start"/>.</param>
    public void Reload(IReadOnlyList<LogEntry> entries)
    {
        for (var index = MemoryFirst; index <= Last.Index; index = index.Next)
        {
            _blocks[BlockOf(index)][SlotOf(index)] = entries[(int)index.CountSince(Start.Index) - 1];
        }
    }

    /// <summary>Removes the entries from <paramref name="from"/> on.</summary>
    public void Truncate(LogIndex from)
    {
        Invariant.Holds(from > Start.Index && from <= Last.Index, "A truncation must start within the log.");
        if (from <= MemoryFirst)
        {
            ClearMemory(from);
        }
        else
        {
            for (var index = from; index <= Last.Index; index = index.Next)
            {
                MemoryBytes -= BytesOf(At(index));
            }

            var block = BlockOf(from);
            _blocks.RemoveRange(block + 1, _blocks.Count - block - 1);
            KeepOnly(block, ..SlotOf(from));
        }

        Last = new EntryId(TermOf(from.Previous), from.Previous);
        while (_runs.Count > 0 && _runs[^1].First >= from)
        {
            _runs.RemoveAt(_runs.Count - 1);
        }
    }

    /// <summary>Returns as many entries from <paramref name="from"/> on as fit both limits, but at least one.</summary>
    /// <param name="from">The first index, whose entry must be in memory.</param>
    /// <param name="bytes">The total payload size of the returned entries.</param>
    public ReadOnlyMemory<LogEntry> Slice(LogIndex from, int entriesMax, int bytesMax, out int bytes)
    {
        var available = Last.Index.Next.CountSince(from);
        Invariant.Holds(from >= MemoryFirst && available > 0, "Only entries in memory are sent.");

        var countMax = (int)Math.Min(available, (ulong)entriesMax);
        bytes = At(from).Payload.Length;
        var count = 1;
        for (; count < countMax; count++)
        {
            var size = At(from.Plus((ulong)count)).Payload.Length;
            if (bytes + size > bytesMax)
            {
                break;
            }

            bytes += size;
        }

        var slot = SlotOf(from);
        if (slot + count <= BlockEntries)
        {
            return new ReadOnlyMemory<LogEntry>(_blocks[BlockOf(from)], slot, count);
        }

        return CopyAcrossBlocks(from, count);
    }

    /// <summary>
    /// Evicts cached entries, oldest first, while more than <paramref name="bytesMax"/> bytes are in memory.
    /// </summary>
    /// <param name="upTo">The last index that may be evicted. It must be durable.</param>
    public void Trim(LogIndex upTo, long bytesMax)
    {
        while (MemoryBytes > bytesMax && MemoryFirst <= upTo)
        {
            var bytes = BytesOf(At(MemoryFirst));
            MemoryBytes -= bytes;
            _staleBytes += bytes;
            MemoryFirst = MemoryFirst.Next;
            if (SlotOf(MemoryFirst) == 0)
            {
                _blocks.RemoveAt(0);
                _firstBlock++;
                _staleBytes = 0;
            }
        }

        if (_staleBytes > StaleBytesMax)
        {
            KeepOnly(0, SlotOf(MemoryFirst)..);
            _staleBytes = 0;
        }
    }

    /// <summary>Discards the log's prefix up to <paramref name="index"/>, which a durable snapshot covers.</summary>
    public void Compact(LogIndex index)
    {
        Start = new EntryId(TermOf(index), index);
        var covered = 0;
        while (covered + 1 < _runs.Count && _runs[covered + 1].First <= index.Next)
        {
            covered++;
        }

        _runs.RemoveRange(0, covered);
        Trim(index, 0);
        Sizes.Forget(index);
    }

    /// <summary>Replaces the whole log: it is empty and starts after <paramref name="start"/>.</summary>
    public void Reset(EntryId start)
    {
        _runs.Clear();
        Start = start;
        Last = start;
        ClearMemory(start.Index.Next);
        Sizes.Forget(new LogIndex(ulong.MaxValue));
    }

    private static int BytesOf(in LogEntry entry) => EntryOverheadBytes + entry.Payload.Length;

    private int SlotOf(LogIndex index) => (int)(index.Value & ((1UL << _blockBits) - 1));

    private int BlockOf(LogIndex index) => (int)((index.Value >> _blockBits) - _firstBlock);

    private void ClearMemory(LogIndex first)
    {
        _blocks.Clear();
        MemoryFirst = first;
        MemoryBytes = 0;
        _staleBytes = 0;
    }

    private void KeepOnly(int block, Range slots)
    {
        // Copy the block, because the old one may still be read through a slice.
        var replacement = new LogEntry[BlockEntries];
        _blocks[block].AsSpan(slots).CopyTo(replacement.AsSpan(slots));
        _blocks[block] = replacement;
    }

    private LogEntry[] CopyAcrossBlocks(LogIndex from, int count)
    {
        var copy = new LogEntry[count];
        for (var done = 0; done < count;)
        {
            var index = from.Plus((ulong)done);
            var run = Math.Min(count - done, BlockEntries - SlotOf(index));
            _blocks[BlockOf(index)].AsSpan(SlotOf(index), run).CopyTo(copy.AsSpan(done));
            done += run;
        }

        return copy;
    }

    private int RunOf(LogIndex index)
    {
        var low = 0;
        var high = _runs.Count - 1;
        if (_runs[high].First <= index)
        {
            return high; // Fast path: nearly all lookups are in the newest term.
        }

        while (low < high)
        {
            var middle = (low + high + 1) / 2;
            if (_runs[middle].First <= index)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }

    private readonly record struct TermRun(LogIndex First, Term Term);
}

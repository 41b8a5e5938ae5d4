using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Kvorum.Raft;

namespace Kvorum.Kv;

// This is the engine's only file that uses Unsafe. Rows and tree nodes are stored in large byte arrays, so that the
// garbage collector sees a few hundred arrays instead of millions of objects (measured in DESIGN.md), and those bytes
// must be reinterpreted as structs. All access uses managed references rather than raw pointers, so an array cannot be
// freed while a span points into it.

/// <summary>The fixed part of a stored row (or of a separator key of the tree); key and value follow it.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 8)]
internal struct RowHead
{
    /// <summary>
    /// The address of the previous version; 0 for none. Readers may follow it while the writer changes it.
    /// </summary>
    public ulong Older;

    /// <summary>Address of the version after this one; 0 for the newest. Only the writer uses it.</summary>
    public ulong Newer;

    public long Main;
    public long CreateRevision;
    public long Version;
    public long Lease;
    public int Sub;
    public int ValueLength;
    public ushort KeyLength;
    public RowKind Kind;

    /// <summary>The row's state in compaction. Only the writer thread reads or changes it.</summary>
    public RowFlags Flags;
}

internal enum RowKind : byte
{
    Value,
    Tombstone,
    Separator,

    /// <summary>
    /// The row stores a <see cref="ListDelta"/> against the key's previous version instead of a value.
    /// </summary>
    Delta,
}

[Flags]
internal enum RowFlags : byte
{
    None = 0,

    /// <summary>The row was released. Its bytes are reclaimed together with its chunk.</summary>
    Dropped = 1,

    /// <summary>The row is in the <see cref="ChangeQueue"/>.</summary>
    Queued = 2,

    /// <summary>
    /// The row, which is in the <c>ChangeQueue</c>, is a tombstone or replaces an older version of its key. A
    /// compaction that reaches this row therefore frees memory.
    /// </summary>
    Superseding = 4,
}

/// <summary>
/// Allocates memory for rows and tree nodes. Rows are appended to chunks. A chunk is reused once all its rows are
/// dropped, and a sparse chunk is emptied by moving its live rows. An address consists of a chunk number and an offset;
/// 0 means null.
/// </summary>
/// <remarks>
/// There is one writer, and any number of readers that load addresses with acquire semantics. Reclamation is
/// epoch-based: released memory is reused only after every view that could have seen it is closed.
/// </remarks>
internal sealed class Arena
{
    /// <summary>Bytes of a row before its key.</summary>
    public const int RowHeadBytes = 60;

    /// <summary>The size of a tree node, in 64-bit words.</summary>
    public const int NodeWords = 128;

    private const int NodeBytes = NodeWords * sizeof(ulong);
    private const int ChunkBytesMin = 16 << 10;
    private const int ChunkBytesMax = 1 << 20;

    /// <summary>
    /// A row larger than this gets its own chunk, which limits the space wasted at the end of shared chunks.
    /// </summary>
    private const int SharedRowBytesMax = ChunkBytesMax / 8;

    /// <summary>
    /// Empty chunks are kept for reuse only up to 1/8 of the arena's memory. Further empty chunks are released to the
    /// garbage collector.
    /// </summary>
    private const int SpareDivisor = 8;

    /// <summary>
    /// When live rows fill less than this percentage of a chunk, they are moved to another chunk so that the chunk can
    /// be freed. A lower value moves fewer rows, and a higher value saves memory. At 45, a move frees more space than
    /// the moved rows need, and the chunks take at most 2.2 times the size of the live rows.
    /// </summary>
    private const int SparsePercent = 45;

    /// <summary>
    /// Unused space of up to 1/16 of the data size is tolerated even when the arena exceeds <see cref="BytesGoal"/>.
    /// This limits how many rows are moved to reclaim space.
    /// </summary>
    private const int WasteDivisor = 16;

    /// <summary>
    /// Defines a negligible amount of unused space as 1/32 of a chunk. That much may be left unused at the end of a
    /// chunk when a new one is started. A chunk is emptied to reach <c>BytesGoal</c> only if released rows take up more
    /// than that.
    /// </summary>
    private const int SlackDivisor = 32;

    /// <summary>
    /// Limits three kinds of unused memory to 1/64 of the arena's memory each. Free tree nodes above the limit are
    /// released. Spare chunks above it are released if the arena exceeds <c>BytesGoal</c>. While emptied chunks that
    /// open views may still read exceed it, no more chunks are emptied to reach <c>BytesGoal</c>.
    /// </summary>
    private const int IdleDivisor = 64;

    private readonly Queue<(long Epoch, int Chunk)> _drained = new();
    private readonly Queue<int> _sparse = new();
    private readonly Stack<byte[]> _spares = new();
    private readonly Stack<int> _freeNumbers = new();
    private byte[]?[] _chunks = new byte[16][];
    private ChunkUse[] _uses = new ChunkUse[16];
    private int _chunkCount = 1;
    private int _rowChunk;
    private int _nodeChunk;
    private long _lastReleaseEpoch;
    private long _drainedBytes;

    /// <summary>The bytes of all nodes allocated from chunks, including those returned to the pool.</summary>
    private long _nodeBytes;

    private enum ChunkKind : byte
    {
        Unused,
        Rows,
        LargeRow,
        Nodes,
        Drained,
    }

    /// <summary>Bytes of all chunks, spare ones included.</summary>
    public long BytesHeld { get; private set; }

    /// <summary>The total size of the rows that have not been released.</summary>
    public long BytesLive { get; private set; }

    /// <summary>The total size of the unreleased rows and of the nodes that are in the tree.</summary>
    public long DataBytes => BytesLive + _nodeBytes - ((long)Nodes.Count * NodeBytes);

    /// <summary>
    /// The target for the arena's memory use. While the arena uses more, the live rows of the least occupied chunks are
    /// moved out so that those chunks can be freed, even if the chunks are fuller than <c>SparsePercent</c>.
    /// </summary>
    public long BytesGoal { get; set; } = long.MaxValue;

    /// <summary>
    /// Whether any released chunks cannot be reused yet, because views that may read them are still open.
    /// </summary>
    public bool HasReleased => _drained.Count > 0;

    public NodePool Nodes { get; } = new();

    private long SpareBytes => _spares.Count * (long)ChunkBytesMax;

    private long IdleBytesMax => Math.Max(ChunkBytesMax, BytesHeld / IdleDivisor);

    public static int RowBytes(int keyLength, int valueLength) => (RowHeadBytes + keyLength + valueLength + 7) & ~7;

    public int BytesOf(ulong row) => RowBytes(Head(row).KeyLength, Head(row).ValueLength);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref RowHead Head(ulong address) => ref Unsafe.As<byte, RowHead>(ref At(address));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> Key(ulong address)
    {
        ref var start = ref At(address);
        return MemoryMarshal.CreateReadOnlySpan(
            ref Unsafe.Add(ref start, RowHeadBytes), Unsafe.As<byte, RowHead>(ref start).KeyLength);
    }

    /// <summary>The bytes of a row's key and value. For a new row, fill them before publishing its address.</summary>
    public Span<byte> Body(ulong address)
    {
        ref var head = ref Head(address);
        return MemoryMarshal.CreateSpan(
            ref Unsafe.Add(ref At(address), RowHeadBytes), head.KeyLength + head.ValueLength);
    }

    public Row RowAt(ulong address)
    {
        ref var start = ref At(address);
        ref readonly var head = ref Unsafe.As<byte, RowHead>(ref start);
        ref var body = ref Unsafe.Add(ref start, RowHeadBytes);
        var chain = head.Kind == RowKind.Delta ? new MemoryChain(this, address) : null;
        return new Row(
            MemoryMarshal.CreateReadOnlySpan(ref body, head.KeyLength),
            MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Add(ref body, (nint)head.KeyLength), head.ValueLength),
            new RowHeader(
                new Revision(head.Main, head.Sub),
                head.CreateRevision,
                head.Version,
                head.Lease,
                head.Kind == RowKind.Tombstone),
            chain);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<ulong> Node(ulong address) =>
        MemoryMarshal.CreateSpan(ref Unsafe.As<byte, ulong>(ref At(address)), NodeWords);

    public ulong AllocateRow(int keyLength, int valueLength)
    {
        var bytes = RowBytes(keyLength, valueLength);
        var left = _rowChunk == 0 ? 0 : ChunkOf(_rowChunk).Length - _uses[_rowChunk].Used;
        if (bytes > SharedRowBytesMax || (bytes > left && left > ChunkBytesMax / SlackDivisor))
        {
            var large = AddChunk(LargeArray.Allocate(bytes), ChunkKind.LargeRow);
            return Take(large, bytes);
        }

        if (bytes > left)
        {
            OpenRowChunk(bytes);
        }

        return Take(_rowChunk, bytes);
    }

    /// <summary>
    /// Frees a row. Its bytes stay readable until every view that was opened in <c>epoch</c> or earlier is closed.
    /// </summary>
    public void ReleaseRow(ulong address, long epoch)
    {
        ref var head = ref Head(address);
        Invariant.Holds(head.Flags == RowFlags.None, "A row is dropped once, and not while it is queued.");
        head.Flags = RowFlags.Dropped;
        var bytes = RowBytes(head.KeyLength, head.ValueLength);
        var chunk = (int)(address >> 32);
        ref var use = ref _uses[chunk];
        use.Live -= bytes;
        _lastReleaseEpoch = epoch;
        BytesLive -= bytes;
        if (chunk != _rowChunk)
        {
            Retire(chunk);
        }
    }

    public ulong AllocateNode()
    {
        if (Nodes.TryTake(out var free))
        {
            return free;
        }

        if (_nodeChunk == 0 || _uses[_nodeChunk].Used + NodeBytes > ChunkOf(_nodeChunk).Length)
        {
            _nodeChunk = AddChunk(TakeArray(NodeBytes), ChunkKind.Nodes);
        }

        var offset = _uses[_nodeChunk].Used;
        _uses[_nodeChunk].Used += NodeBytes;
        _nodeBytes += NodeBytes;
        return Address(_nodeChunk, offset);
    }

    /// <summary>Releases chunks that store tree nodes, if many tree nodes are unused, as after a mass delete.</summary>
    /// <returns>
    /// A predicate that is true for the address of a node in a released chunk; the tree must move such nodes elsewhere.
    /// Null if too few nodes are unused.
    /// </returns>
    public Func<ulong, bool>? ReleaseSurplusNodes(long epoch)
    {
        var surplus = (long)Nodes.FreeCount * NodeBytes;
        if (surplus <= IdleBytesMax)
        {
            return null;
        }

        _lastReleaseEpoch = epoch;
        for (var chunk = _chunkCount - 1; chunk > 0; chunk--)
        {
            if (_uses[chunk] is { Kind: ChunkKind.Nodes, Used: var used } && used <= surplus)
            {
                surplus -= used;
                _nodeBytes -= used;
                _nodeChunk = chunk == _nodeChunk ? 0 : _nodeChunk;
                Retire(chunk);
            }
        }

        Nodes.Forget(IsReleased);
        return IsReleased;

        bool IsReleased(ulong node) => _uses[(int)(node >> 32)].Kind == ChunkKind.Drained;
    }

    /// <summary>Reclaims the chunks that were released before the epoch of the oldest open view.</summary>
    public void Reclaim(long oldestOpenEpoch)
    {
        while (_drained.TryPeek(out var drained) && drained.Epoch < oldestOpenEpoch)
        {
            RemoveChunk(_drained.Dequeue().Chunk);
        }
    }

    /// <summary>
    /// Returns the address of the next live row to move out of a chunk that is being emptied; 0 if no chunk needs
    /// emptying.
    /// </summary>
    public ulong NextToMove()
    {
        while (_sparse.TryPeek(out var chunk) || TryChooseEmptiest(out chunk))
        {
            ref var use = ref _uses[chunk];
            while (use.IsSparse && use.Moved < use.Used)
            {
                var address = Address(chunk, use.Moved);
                ref readonly var head = ref Head(address);
                use.Moved += RowBytes(head.KeyLength, head.ValueLength);
                if ((head.Flags & RowFlags.Dropped) == 0)
                {
                    return address;
                }
            }

            // This chunk has no rows left to move. It may even have been freed and its number reused since it was
            // queued; IsSparse is then false, so the loop above skipped it.
            _sparse.Dequeue();
        }

        return 0;
    }

    private static ulong Address(int chunk, int offset) => ((ulong)(uint)chunk << 32) | (uint)offset;

    // The address's chunk is always in _chunks, even for a concurrent reader. The writer stores a chunk there before it
    // publishes any address in that chunk, and a reader loads the address before it looks up the chunk.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref byte At(ulong address) => ref Unsafe.Add(
        ref MemoryMarshal.GetArrayDataReference(ChunkOf((int)(address >> 32))), (nint)(uint)address);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    // Not null: a chunk is removed only when no address into it is still in use.
    private byte[] ChunkOf(int chunk) => _chunks[chunk]!;

    /// <summary>
    /// If the arena uses more than <c>BytesGoal</c>, selects the least occupied chunk so that its rows can be moved
    /// out. Selects none while many emptied chunks cannot be freed yet because open views may read them, since moving
    /// rows would then only increase the memory use.
    /// </summary>
    private bool TryChooseEmptiest(out int emptiest)
    {
        emptiest = 0;
        var goal = Math.Max(BytesGoal - IdleBytesMax, DataBytes + (DataBytes / WasteDivisor));
        if (BytesHeld - SpareBytes - _drainedBytes <= goal || _drainedBytes > IdleBytesMax)
        {
            return false;
        }

        var live = SlackDivisor - 1L;
        var used = (long)SlackDivisor;
        for (var chunk = 1; chunk < _chunkCount; chunk++)
        {
            ref readonly var use = ref _uses[chunk];
            if (use.Kind == ChunkKind.Rows && chunk != _rowChunk && use.Live * used < live * use.Used)
            {
                emptiest = chunk;
                live = use.Live;
                used = use.Used;
            }
        }

        if (emptiest != 0)
        {
            _uses[emptiest].IsSparse = true;
            _sparse.Enqueue(emptiest);
        }

        return emptiest != 0;
    }

    private ulong Take(int chunk, int bytes)
    {
        ref var use = ref _uses[chunk];
        var address = Address(chunk, use.Used);
        use.Used += bytes;
        use.Live += bytes;
        BytesLive += bytes;
        return address;
    }

    private void OpenRowChunk(int bytes)
    {
        var full = _rowChunk;
        _rowChunk = AddChunk(TakeArray(bytes), ChunkKind.Rows);
        if (full != 0)
        {
            Retire(full);
        }
    }

    /// <summary>
    /// Returns an array for a new chunk. Chunk sizes grow with the data, so that a small store uses little memory.
    /// </summary>
    private byte[] TakeArray(int bytesMin)
    {
        var bytes = ChunkBytesMin;
        while (bytes < ChunkBytesMax && (bytes < bytesMin * 4 || bytes * 8L < BytesHeld))
        {
            bytes *= 2;
        }

        if (bytes == ChunkBytesMax && _spares.TryPop(out var spare))
        {
            BytesHeld -= spare.Length;
            return spare;
        }

        return LargeArray.Allocate(bytes);
    }

    private int AddChunk(byte[] bytes, ChunkKind kind)
    {
        if (!_freeNumbers.TryPop(out var chunk))
        {
            chunk = _chunkCount++;
        }

        if (chunk == _chunks.Length)
        {
            var longer = new byte[]?[chunk * 2];
            _chunks.CopyTo(longer, 0);
            Array.Resize(ref _uses, chunk * 2);
            Volatile.Write(ref _chunks, longer);
        }

        _uses[chunk] = new ChunkUse { Kind = kind };
        Volatile.Write(ref _chunks[chunk], bytes);
        BytesHeld += bytes.Length;
        return chunk;
    }

    /// <summary>
    /// Handles a chunk from which no more memory will be allocated. If the chunk has no live rows, it is queued to be
    /// freed. If it has few (see <c>SparsePercent</c>), it is queued to have those rows moved out.
    /// </summary>
    private void Retire(int chunk)
    {
        ref var use = ref _uses[chunk];
        if (use.Live == 0)
        {
            use.Kind = ChunkKind.Drained;
            use.IsSparse = false;
            _drained.Enqueue((_lastReleaseEpoch, chunk));
            _drainedBytes += ChunkOf(chunk).Length;
        }
        else if (!use.IsSparse && use.Kind == ChunkKind.Rows && use.Live * 100L < use.Used * (long)SparsePercent)
        {
            use.IsSparse = true;
            _sparse.Enqueue(chunk);
        }
    }

    private void RemoveChunk(int chunk)
    {
        var bytes = ChunkOf(chunk);
        _drainedBytes -= bytes.Length;
        _chunks[chunk] = null;
        _uses[chunk] = default;
        _freeNumbers.Push(chunk);
        if (bytes.Length == ChunkBytesMax)
        {
            _spares.Push(bytes);
        }
        else
        {
            BytesHeld -= bytes.Length;
        }

        while (SpareBytes > BytesHeld / SpareDivisor || (BytesHeld > BytesGoal && SpareBytes > IdleBytesMax))
        {
            _spares.Pop();
            BytesHeld -= ChunkBytesMax;
        }
    }

    private struct ChunkUse
    {
        public int Used;
        public int Live;

        /// <summary>
        /// While the chunk is being emptied, the offset up to which its live rows have been moved to other chunks.
        /// </summary>
        public int Moved;
        public ChunkKind Kind;
        public bool IsSparse;
    }
}

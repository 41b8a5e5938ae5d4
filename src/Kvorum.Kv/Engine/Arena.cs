using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Kvorum.Raft;

namespace Kvorum.Kv;

// The one file of the engine with Unsafe: rows and tree nodes are laid into large byte arrays, so that the
// collector sees
// a few hundred arrays instead of millions of objects (measured in DESIGN.md), and laying structures into bytes needs a
// reinterpretation. Everything goes through interior references the collector knows, never through raw pointers: an
// array
// cannot be taken away while a span points into it.

/// <summary>The fixed part of a stored row (or of a separator key of the tree); key and value follow it.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 8)]
internal struct RowHead
{
    /// <summary>Address of the version before this one; 0 for none. Readers follow it while the writer changes
    /// it.</summary>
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

    /// <summary>Only the writer uses it.</summary>
    public RowMarks Marks;
}

internal enum RowKind : byte
{
    Value,
    Tombstone,
    Separator,

    /// <summary>Holds a <see cref="ListDelta"/> to the older version in place of a value.</summary>
    Delta,
}

[Flags]
internal enum RowMarks : byte
{
    None = 0,

    /// <summary>Dropped: its bytes wait for their chunk.</summary>
    Dropped = 1,

    /// <summary>Stands in the <see cref="ChangeQueue"/>.</summary>
    Queued = 2,

    /// <summary>A queued row that is a tombstone, or replaces older rows.</summary>
    Superseding = 4,
}

/// <summary>
/// Memory for rows and tree nodes. Rows are laid one after the other into chunks; a chunk whose rows are all dropped is
/// used again, and a chunk that is mostly dropped is emptied by moving the rest. An address is chunk and offset; 0
/// is none.
/// </summary>
/// <remarks>
/// One writer; any number of readers follow addresses they loaded with acquire semantics. A released row carries
/// the epoch of its release and is used again only when every view that could have seen it is closed.
/// </remarks>
internal sealed class Arena
{
    /// <summary>Bytes of a row before its key.</summary>
    public const int RowHeadBytes = 60;

    /// <summary>Words of a tree node.</summary>
    public const int NodeWords = 128;

    private const int NodeBytes = NodeWords * sizeof(ulong);
    private const int ChunkBytesMin = 16 << 10;
    private const int ChunkBytesMax = 1 << 20;

    /// <summary>A row above this gets a chunk of its own, so that the unused end of a chunk stays small.</summary>
    private const int SharedRowBytesMax = ChunkBytesMax / 8;

    /// <summary>Empty chunks kept for the next rows, at most this part of all bytes; the rest goes back to the
    /// collector.</summary>
    private const int SpareDivisor = 8;

    /// <summary>
    /// A chunk with less of its bytes live is emptied. Lower saves moving, higher saves memory: at 45 a moved row
    /// frees more
    /// room than it takes, and rows take at most 2.2 times their size.
    /// </summary>
    private const int SparsePercent = 45;

    /// <summary>Waste of this part of the data is tolerated even above the goal, to bound moving.</summary>
    private const int WasteDivisor = 16;

    /// <summary>The part of a chunk that may stay unused at its end, and that emptying one must gain.</summary>
    private const int SlackDivisor = 32;

    /// <summary>The part of all bytes that free nodes, spare chunks or drained chunks may each take.</summary>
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

    /// <summary>Of the nodes taken from chunks, including those that are in the pool again.</summary>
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

    /// <summary>Bytes of rows not dropped.</summary>
    public long BytesLive { get; private set; }

    /// <summary>Bytes of rows not dropped and of the nodes in the tree.</summary>
    public long DataBytes => BytesLive + _nodeBytes - ((long)Nodes.Count * NodeBytes);

    /// <summary>Above this, the emptiest chunks are emptied even if they are not sparse.</summary>
    public long BytesGoal { get; set; } = long.MaxValue;

    /// <summary>Whether something released waits for views to close.</summary>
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

    /// <summary>Room for the key and value of a new row, to be filled before its address is published.</summary>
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

    /// <summary>Gives a row's bytes back; they stay readable until all views of this epoch and before are
    /// closed.</summary>
    public void ReleaseRow(ulong address, long epoch)
    {
        ref var head = ref Head(address);
        Invariant.Holds(head.Marks == RowMarks.None, "A row is dropped once, and not while it is queued.");
        head.Marks = RowMarks.Dropped;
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

    /// <summary>Releases chunks of nodes when many nodes are free, as after a mass delete.</summary>
    /// <returns>Which nodes the tree must move now; null for none.</returns>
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

    /// <summary>Makes usable again what was released before the epoch of the oldest view that may be open.</summary>
    public void Reclaim(long oldestOpenEpoch)
    {
        while (_drained.TryPeek(out var drained) && drained.Epoch < oldestOpenEpoch)
        {
            RemoveChunk(_drained.Dequeue().Chunk);
        }
    }

    /// <summary>The next row to be moved out of a sparse chunk; 0 when no chunk is sparse.</summary>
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
                if ((head.Marks & RowMarks.Dropped) == 0)
                {
                    return address;
                }
            }

            // Drained by now, and perhaps in use again under the same number: then its mark is gone.
            _sparse.Dequeue();
        }

        return 0;
    }

    private static ulong Address(int chunk, int offset) => ((ulong)(uint)chunk << 32) | (uint)offset;

    // The table is read after the address was: whoever published the address had published the table before.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref byte At(ulong address) => ref Unsafe.Add(
        ref MemoryMarshal.GetArrayDataReference(ChunkOf((int)(address >> 32))), (nint)(uint)address);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private byte[] ChunkOf(int chunk) => _chunks[chunk]!; // An address never outlives its chunk.

    /// <summary>Not while drained chunks wait for views: moving would then only take more memory.</summary>
    private bool TryChooseEmptiest(out int emptiest)
    {
        emptiest = 0;
        var goal = Math.Max(BytesGoal - IdleBytesMax, DataBytes + (DataBytes / WasteDivisor));
        if (BytesHeld - SpareBytes - _drainedBytes <= goal || _drainedBytes > IdleBytesMax)
        {
            return false;
        }

        var (live, used) = (SlackDivisor - 1L, (long)SlackDivisor);
        for (var chunk = 1; chunk < _chunkCount; chunk++)
        {
            ref readonly var use = ref _uses[chunk];
            if (use.Kind == ChunkKind.Rows && chunk != _rowChunk && use.Live * used < live * use.Used)
            {
                (emptiest, live, used) = (chunk, use.Live, use.Used);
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

    /// <summary>An array for a new chunk: small while little is stored, so that an engine with a hundred keys stays
    /// small.</summary>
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

    /// <summary>Notes a chunk that takes no more rows when it has become sparse or empty.</summary>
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

        /// <summary>Offset up to which the rows of a sparse chunk were moved.</summary>
        public int Moved;
        public ChunkKind Kind;
        public bool IsSparse;
    }
}

using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Load;

/// <summary>
/// Buffer pools for the client port. They replace Kestrel's pools, which stay at their peak size for minutes without
/// counting against the memory budget. These pools retain a fixed amount of memory, and leave any further blocks to the
/// garbage collector.
/// </summary>
/// <remarks>
/// Up to half of the retained memory is a fixed supply of large blocks for sockets (the stock), so that one system call
/// can transfer a large value. An idle socket holds no block. Small blocks are used when all large ones are in use.
/// </remarks>
internal sealed class BlockPools : IMemoryPoolFactory<byte>
{
    public const int BlockBytes = 4096;

    public const int StockBlockBytes = 64 << 10;

    private const int StockBytesMax = 16 << 20;
    private const int ReportedBytes = 1 << 20;

    private readonly ConcurrentQueue<StockBlock> _stock = new();
    private readonly Action _grown;
    private long _stockBytesLeft;
    private long _responseBytesLeft;
    private long _bytesLeft;
    private long _rentedBytes;

    /// <param name="grown">
    /// Called whenever <see cref="RentedBytes"/> rises to a multiple of 1 MiB, possibly under a lock.
    /// </param>
    public BlockPools(long pooledBytesMax, Action grown)
    {
        _stockBytesLeft = _responseBytesLeft = Math.Min(pooledBytesMax / 2, StockBytesMax);
        _bytesLeft = pooledBytesMax - _stockBytesLeft;
        _grown = grown;
    }

    /// <summary>The bytes rented as small blocks, whose number has no fixed limit.</summary>
    public long RentedBytes => Volatile.Read(ref _rentedBytes);

    /// <summary>
    /// Returns the pool for HTTP/2 streams. That pool never hands out the large blocks that are reserved for sockets,
    /// because a stream may keep a block for a long time to hold only a few bytes.
    /// </summary>
    public static MemoryPool<byte> ForStreams(MemoryPool<byte> pool) => (pool as SocketPool)?.Streams ?? pool;

    /// <summary>
    /// Whether more large blocks may be rented for rows and responses. Their total size has a separate limit, which is
    /// equal to the limit on the large blocks for sockets.
    /// </summary>
    public static bool HasSpace(MemoryPool<byte> pool) => pool is StreamPool { HasSpace: true };

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new SocketPool(this);

    private static Memory<byte> Pinned(int bytes) =>
        MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(bytes, pinned: true), 0, bytes);

    private StockBlock? TryRentStock() =>
        _stock.TryDequeue(out var block) ? block
        : Volatile.Read(ref _stockBytesLeft) > 0 && Interlocked.Add(ref _stockBytesLeft, -StockBlockBytes) >= 0
            ? new StockBlock(_stock)
        : null;

    private void CountRented()
    {
        if (Interlocked.Add(ref _rentedBytes, BlockBytes) % ReportedBytes == 0)
        {
            _grown();
        }
    }

    private sealed class SocketPool(BlockPools pools) : MemoryPool<byte>
    {
        public StreamPool Streams { get; } = new(pools);

        /// <summary>
        /// The size of a small block, which can always be rented. <c>Rent</c> returns a large block instead if one is
        /// available.
        /// </summary>
        public override int MaxBufferSize => BlockBytes;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
            return pools.TryRentStock() ?? Streams.Rent();
        }

        protected override void Dispose(bool disposing) => Streams.Dispose();
    }

    private sealed class StreamPool(BlockPools pools) : MemoryPool<byte>
    {
        private readonly ConcurrentQueue<Block> _free = new();

        /// <summary>
        /// Returns the size of a large block, so that Kestrel rents large blocks from this pool. Otherwise it would
        /// rent them from the shared array pool, where they are not counted.
        /// </summary>
        public override int MaxBufferSize => StockBlockBytes;

        public bool HasSpace => Volatile.Read(ref pools._responseBytesLeft) > 0;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
        {
            if (minBufferSize > BlockBytes)
            {
                var bytes = LargeArray.Rent(minBufferSize);
                Interlocked.Add(ref pools._responseBytesLeft, -bytes.Length);
                return new ResponseBlock(pools, bytes);
            }

            pools.CountRented();
            return _free.TryDequeue(out var block)
                ? block
                : new Block(pools, Interlocked.Add(ref pools._bytesLeft, -BlockBytes) >= 0 ? _free : null);
        }

        protected override void Dispose(bool disposing) => _free.Clear();
    }

    private sealed class StockBlock(ConcurrentQueue<StockBlock> stock) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = LargeArray.Retry(Pinned, StockBlockBytes);

        public void Dispose() => stock.Enqueue(this);
    }

    private sealed class ResponseBlock(BlockPools pools, byte[] bytes) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory => bytes;

        public void Dispose()
        {
            Interlocked.Add(ref pools._responseBytesLeft, bytes.Length);
            ArrayPool<byte>.Shared.Return(bytes);
        }
    }

    /// <param name="free">The free list to return to; null for a block that is not pooled.</param>
    private sealed class Block(BlockPools pools, ConcurrentQueue<Block>? free) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = free is null ? LargeArray.Allocate(BlockBytes) : Pinned(BlockBytes);

        public void Dispose()
        {
            Interlocked.Add(ref pools._rentedBytes, -BlockBytes);
            free?.Enqueue(this);
        }
    }
}

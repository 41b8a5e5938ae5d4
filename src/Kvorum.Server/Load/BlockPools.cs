using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server;

/// <summary>
/// Buffers for the client port. Kestrel's own pools keep their peak for minutes, outside the budget; these keep a fixed
/// amount and leave the rest to the garbage collector.
/// </summary>
/// <remarks>
/// Up to half of that amount is a stock of large blocks for the sockets, so that one system call moves a large value.
/// An idle socket holds no block, and small ones serve while the stock is empty.
/// </remarks>
internal sealed class BlockPools : IMemoryPoolFactory<byte>
{
    public const int BlockBytes = 4096;

    public const int LargeBlockBytes = 64 << 10;

    private const int StockBytesMax = 16 << 20;
    private const int ReportedBytes = 1 << 20;

    private readonly ConcurrentQueue<LargeBlock> _stock = new();
    private readonly Action _grown;
    private long _stockBytesLeft;
    private long _bytesLeft;
    private long _rentedBytes;

    /// <param name="grown">Called whenever <see cref="RentedBytes"/> rises to a whole mebibyte, under any lock.</param>
    public BlockPools(long pooledBytesMax, Action grown)
    {
        _stockBytesLeft = Math.Min(pooledBytesMax / 2, StockBytesMax);
        (_bytesLeft, _grown) = (pooledBytesMax - _stockBytesLeft, grown);
    }

    /// <summary>In small blocks, whose number has no fixed limit.</summary>
    public long RentedBytes => Volatile.Read(ref _rentedBytes);

    /// <summary>For the streams of a connection, which may keep a few bytes for a long time.</summary>
    public static MemoryPool<byte> SmallBlocksOf(MemoryPool<byte> pool) => (pool as SocketPool)?.Small ?? pool;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new SocketPool(this);

    private static Memory<byte> Pinned(int bytes) =>
        MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(bytes, pinned: true), 0, bytes);

    private LargeBlock? TryRentLarge() =>
        _stock.TryDequeue(out var block) ? block
        : Volatile.Read(ref _stockBytesLeft) > 0 && Interlocked.Add(ref _stockBytesLeft, -LargeBlockBytes) >= 0
            ? new LargeBlock(_stock)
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
        public SmallPool Small { get; } = new(pools);

        /// <summary>The size that is always available.</summary>
        public override int MaxBufferSize => BlockBytes;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
            return pools.TryRentLarge() ?? Small.Rent();
        }

        protected override void Dispose(bool disposing) => Small.Dispose();
    }

    private sealed class SmallPool(BlockPools pools) : MemoryPool<byte>
    {
        private readonly ConcurrentQueue<Block> _free = new();

        public override int MaxBufferSize => BlockBytes;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
            pools.CountRented();
            return _free.TryDequeue(out var block)
                ? block
                : new Block(pools, Interlocked.Add(ref pools._bytesLeft, -BlockBytes) >= 0 ? _free : null);
        }

        protected override void Dispose(bool disposing) => _free.Clear();
    }

    private sealed class LargeBlock(ConcurrentQueue<LargeBlock> stock) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = LargeArray.Retry(Pinned, LargeBlockBytes);

        public void Dispose() => stock.Enqueue(this);
    }

    /// <param name="free">Where it returns to; null for a block that is used once.</param>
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

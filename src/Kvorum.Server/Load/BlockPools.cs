using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server;

/// <summary>
/// Buffers for the client port. Kestrel's own pools keep their peak for minutes, outside the budget; these keep a fixed
/// amount and leave the rest to the garbage collector.
/// </summary>
/// <param name="grown">Called whenever <see cref="RentedBytes"/> rises to a whole mebibyte, under any lock.</param>
internal sealed class BlockPools(long pooledBytesMax, Action grown) : IMemoryPoolFactory<byte>
{
    public const int BlockBytes = 4096;

    private const int ReportedBytes = 1 << 20;

    private long _bytesLeft = pooledBytesMax;
    private long _rentedBytes;

    public long RentedBytes => Volatile.Read(ref _rentedBytes);

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new Pool(this);

    private void CountRented()
    {
        if (Interlocked.Add(ref _rentedBytes, BlockBytes) % ReportedBytes == 0)
        {
            grown();
        }
    }

    private sealed class Pool(BlockPools pools) : MemoryPool<byte>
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

    /// <param name="free">Where it returns to; null for a block that is used once.</param>
    private sealed class Block(BlockPools pools, ConcurrentQueue<Block>? free) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = free is null
            ? LargeArray.Allocate(BlockBytes)
            : MemoryMarshal.CreateFromPinnedArray(GC.AllocateArray<byte>(BlockBytes, pinned: true), 0, BlockBytes);

        public void Dispose()
        {
            Interlocked.Add(ref pools._rentedBytes, -BlockBytes);
            free?.Enqueue(this);
        }
    }
}

using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server;

/// <summary>
/// Buffers for the client port. Kestrel's own pools keep their peak for minutes, outside the budget; these keep a fixed
/// amount and leave the rest to the garbage collector.
/// </summary>
internal sealed class BlockPools(long pooledBytesMax) : IMemoryPoolFactory<byte>
{
    public const int BlockBytes = 4096;

    private long _bytesLeft = pooledBytesMax;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new Pool(this);

    private sealed class Pool(BlockPools pools) : MemoryPool<byte>
    {
        private readonly ConcurrentQueue<Block> _free = new();

        public override int MaxBufferSize => BlockBytes;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
            return _free.TryDequeue(out var block)
                ? block
                : new Block(Interlocked.Add(ref pools._bytesLeft, -BlockBytes) >= 0 ? _free : null);
        }

        protected override void Dispose(bool disposing) => _free.Clear();
    }

    /// <param name="free">Where it returns to; null for a block that is used once.</param>
    private sealed class Block(ConcurrentQueue<Block>? free) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = free is null
            ? LargeArray.Allocate(BlockBytes)
            : MemoryMarshal.CreateFromPinnedArray(GC.AllocateArray<byte>(BlockBytes, pinned: true), 0, BlockBytes);

        public void Dispose() => free?.Enqueue(this);
    }
}

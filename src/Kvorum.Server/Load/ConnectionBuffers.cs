using System.Buffers;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server;

/// <summary>
/// The memory pool of one connection. It counts the blocks that Kestrel holds for its HTTP/2 streams, which include
/// bodies that no handler has seen yet and unread responses whose handlers have returned.
/// </summary>
/// <param name="changed">Receives each change of <see cref="Bytes"/>; called under Kestrel's locks.</param>
internal sealed class ConnectionBuffers(MemoryPool<byte> pool, Action<long> changed)
    : MemoryPool<byte>, IMemoryPoolFeature
{
    /// <summary>Blocks are reported in steps, so that light traffic touches no shared counter.</summary>
    private const int StepBlocks = 4;

    /// <summary>How long Kestrel keeps a stream that was answered before its client finished sending.</summary>
    private static readonly TimeSpan StreamDrainTime = TimeSpan.FromSeconds(5);

    /// <summary>Far below zero after disposal.</summary>
    private long _blocks;

    public long Bytes => BytesOf(Volatile.Read(ref _blocks));

    public MemoryPool<byte> MemoryPool => this;

    /// <summary>Kestrel would take a longer block from the shared pool too, but uncounted.</summary>
    public override int MaxBufferSize => BlockPools.LargeBlockBytes;

    /// <summary>Whether the streams of all connections hold little.</summary>
    public Func<bool> HasRoom { get; init; } = static () => false;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        var blocks = Math.Max(1, (minBufferSize + BlockPools.BlockBytes - 1) / BlockPools.BlockBytes);
        var block = new Block(this, (blocks == 1 ? pool : Shared).Rent(minBufferSize), blocks);
        Count(blocks);
        return block;
    }

    /// <summary>A refused stream occupies about one block until Kestrel has drained it.</summary>
    public void CountRefusedStream(TimeProvider time)
    {
        Count(1);
        _ = Task.Delay(StreamDrainTime, time).ContinueWith(_ => Count(-1), TaskScheduler.Default);
    }

    /// <summary>Ends the counting; blocks can still be rented and returned.</summary>
    protected override void Dispose(bool disposing) =>
        changed(-BytesOf(Interlocked.Exchange(ref _blocks, long.MinValue / 2)));

    private static long BytesOf(long blocks) => Math.Max(blocks, 0) / StepBlocks * StepBlocks * BlockPools.BlockBytes;

    private void Count(int blocks)
    {
        var after = Interlocked.Add(ref _blocks, blocks);
        if (BytesOf(after) - BytesOf(after - blocks) is not 0 and var change)
        {
            changed(change);
        }
    }

    private sealed class Block(ConnectionBuffers owner, IMemoryOwner<byte> block, int blocks) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory => block.Memory;

        public void Dispose()
        {
            block.Dispose();
            owner.Count(-blocks);
        }
    }
}

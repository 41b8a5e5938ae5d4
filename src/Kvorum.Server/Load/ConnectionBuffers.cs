using System.Buffers;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server.Load;

/// <summary>
/// The memory pool of one connection. It counts the buffers that Kestrel holds for the connection's HTTP/2 streams.
/// These include request bodies that no handler has read yet, and responses of finished handlers that the client has
/// not read yet.
/// </summary>
/// <param name="changed">Receives each change of <see cref="Bytes"/>; called under Kestrel's locks.</param>
internal sealed class ConnectionBuffers(MemoryPool<byte> pool, Action<long> changed)
    : MemoryPool<byte>, IMemoryPoolFeature
{
    /// <summary>
    /// Memory usage is reported in multiples of this many blocks, so that a connection with light traffic never updates
    /// a shared counter.
    /// </summary>
    private const int StepBlocks = 4;

    /// <summary>How long Kestrel keeps a stream whose response ended before the client finished sending.</summary>
    private static readonly TimeSpan StreamDrainTime = TimeSpan.FromSeconds(5);

    /// <summary>The number of rented blocks. Disposal sets it far below zero, which stops the counting.</summary>
    private long _blocks;

    public long Bytes => BytesOf(Volatile.Read(ref _blocks));

    public MemoryPool<byte> MemoryPool => this;

    public override int MaxBufferSize => pool.MaxBufferSize;

    /// <inheritdoc cref="BlockPools.HasSpace"/>
    public bool HasSpace => BlockPools.HasSpace(pool);

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        if (minBufferSize > BlockPools.BlockBytes)
        {
            return pool.Rent(minBufferSize); // Not counted here: a reservation or the pool's limit covers it.
        }

        var block = new Block(this, pool.Rent(minBufferSize));
        Count(1);
        return block;
    }

    /// <summary>
    /// Temporarily counts one extra block for a refused HTTP/2 stream. Such a stream uses about one block of memory
    /// until Kestrel has drained it.
    /// </summary>
    public void CountRefusedStream(TimeProvider time)
    {
        Count(1);
        _ = Task.Delay(StreamDrainTime, time).ContinueWith(_ => Count(-1), TaskScheduler.Default);
    }

    /// <summary>
    /// Stops counting this connection's memory, and reports the counted bytes as released. Blocks can still be rented
    /// and returned.
    /// </summary>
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

    private sealed class Block(ConnectionBuffers owner, IMemoryOwner<byte> block) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory => block.Memory;

        public void Dispose()
        {
            block.Dispose();
            owner.Count(-1);
        }
    }
}

using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The part of <see cref="Proposals"/> that carries commands from any thread to the replica, and limits the commands
/// that are not in the log yet. Commands are encoded into shared chunks, so a small proposal needs no buffer of its
/// own.
/// </summary>
/// <param name="inbox">The replica's inbox. Once it is closed, this queue also refuses commands.</param>
internal sealed class ProposalQueue(ReplicaInbox inbox, int callersMax, long bytesMax)
{
    private const int ChunkBytes = 64 * 1024;

    private readonly Lock _lock = new();
    private ProposalBatch _proposals = new();
    private byte[] _chunk = [];
    private int _chunkUsed;
    private int _callersHeld;
    private long _bytesHeld;

    /// <summary>The number of proposals that are not in the log yet.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _proposals.Count + _callersHeld;
            }
        }
    }

    /// <summary>Encodes and queues a command.</summary>
    /// <exception cref="OverloadedException">Too many callers or bytes wait.</exception>
    /// <exception cref="NodeStoppedException">The inbox was closed.</exception>
    public void Add(Command command, PendingProposal waiter)
    {
        var size = CommandCodec.Size(command);
        lock (_lock)
        {
            inbox.ThrowIfClosed();
            if (_proposals.Count + _callersHeld >= callersMax
                || !ReplicaInbox.Fits(size, _proposals.Bytes + _bytesHeld, bytesMax))
            {
                throw new OverloadedException("the proposal queue") { Resource = LoadResource.Log };
            }

            var slot = Reserve(size);
            CommandCodec.Encode(command, slot.Span);
            _proposals.Add(slot, waiter);
        }
    }

    /// <summary>Takes the queued commands; they count against the limits until <see cref="Release"/>.</summary>
    public ProposalBatch? Drain()
    {
        lock (_lock)
        {
            if (_proposals is not { Count: > 0 } batch)
            {
                return null;
            }

            _callersHeld += batch.Count;
            _bytesHeld += batch.Bytes;
            _proposals = new ProposalBatch();
            return batch;
        }
    }

    /// <summary>
    /// Stops counting commands against the queue's limits. They were counted since <c>Drain</c> or <c>Hold</c>.
    /// </summary>
    public void Release(int callers, long bytes)
    {
        lock (_lock)
        {
            _callersHeld -= callers;
            _bytesHeld -= bytes;
        }
    }

    /// <summary>
    /// Counts commands against this queue's limits although they do not pass through the queue. These are commands that
    /// the node generates itself, and commands that are retried after the leader refused them.
    /// </summary>
    public void Hold(long bytes, int callers = 1)
    {
        lock (_lock)
        {
            _callersHeld += callers;
            _bytesHeld += bytes;
        }
    }

    private Memory<byte> Reserve(int size)
    {
        if (size > ChunkBytes / 4)
        {
            return LargeArray.Allocate(size);
        }

        if (_chunkUsed + size > _chunk.Length)
        {
            // Start a new buffer. Commands that were encoded into the old buffer still reference it.
            _chunk = new byte[Math.Min(ChunkBytes, Math.Max(2 * _chunk.Length, 4 * Math.Max(size, 1024)))];
            _chunkUsed = 0;
        }

        var slot = _chunk.AsMemory(_chunkUsed, size);
        _chunkUsed += size;
        return slot;
    }
}

using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// The thread-safe queue of inputs, reads and admin requests for the replica's loop. Writes are queued in
/// <see cref="Proposals"/> instead. When the inbox is full, client requests are refused and peer messages are dropped.
/// </summary>
internal sealed class ReplicaInbox(int callersMax, long messageBytesMax, NodeMetrics metrics)
{
    /// <summary>
    /// The maximum number of queued peer messages. Further messages are dropped, which Raft treats as network loss.
    /// </summary>
    public const int MessagesMax = 65_536;

    /// <summary>
    /// Commands and messages up to this size are still accepted when larger ones have filled the inbox.
    /// </summary>
    private const int SmallBytes = Propose.SmallCommandBytes;

    private readonly Lock _lock = new();
    private readonly List<PendingAdmin> _noAdmins = [];
    private List<Input> _inputs = [];
    private List<PendingRead> _reads = [];
    private List<PendingAdmin> _admins = [];
    private int _messages;
    private long _messageBytes;
    private int _readsHeld;
    private volatile string? _closedBecause;

    /// <summary>Queues a linearizable read.</summary>
    public void Add(PendingRead read)
    {
        lock (_lock)
        {
            ThrowIfClosed();
            if (_reads.Count + _readsHeld >= callersMax)
            {
                throw new OverloadedException("the read queue");
            }

            _reads.Add(read);
        }
    }

    /// <summary>Queues a membership change or leadership transfer.</summary>
    public void Add(PendingAdmin request)
    {
        lock (_lock)
        {
            ThrowIfClosed();
            if (_admins.Count >= AdminCoordinator.RequestsMax)
            {
                throw new OverloadedException("the membership change queue");
            }

            _admins.Add(request);
        }
    }

    /// <summary>Removes and returns the queued membership changes and leadership transfers.</summary>
    public List<PendingAdmin> DrainAdmins()
    {
        if (_admins.Count == 0)
        {
            // Reading the count without the lock is safe: a thread that adds a request then wakes the replica, which
            // calls this method again.
            return _noAdmins;
        }

        lock (_lock)
        {
            var admins = _admins;
            _admins = [];
            return admins;
        }
    }

    /// <summary>
    /// Queues an input, such as a worker's result, that must not be dropped even if the inbox is full.
    /// </summary>
    public void Add(Input input)
    {
        lock (_lock)
        {
            _inputs.Add(input);
        }
    }

    /// <summary>Queues a peer's message, or drops it if the inbox is full or closed.</summary>
    public void AddMessage(Input input, int bytes)
    {
        lock (_lock)
        {
            if (_messages >= MessagesMax || !Fits(bytes, _messageBytes, messageBytesMax) || _closedBecause is not null)
            {
                Interlocked.Increment(ref metrics.FramesDropped);
                return;
            }

            _messages++;
            _messageBytes += bytes;
            _inputs.Add(input);
        }
    }

    /// <summary>
    /// Queues a <see cref="ReceiveProgress"/> without waking the replica. Waking is unnecessary because this input only
    /// postpones timeouts, and the replica reads its inputs before each tick.
    /// </summary>
    public void AddProgress(ulong peer) => AddMessage(new ReceiveProgress(new NodeId(peer)), bytes: 0);

    /// <summary>
    /// Takes all queued inputs and reads by swapping lists. The lists passed in are cleared and reused.
    /// </summary>
    public void Drain(ref List<Input> inputs, ref List<PendingRead> reads)
    {
        inputs.Clear();
        reads.Clear();
        lock (_lock)
        {
            (inputs, _inputs) = (_inputs, inputs);
            (reads, _reads) = (_reads, reads);
            _readsHeld += reads.Count;
            _messages = 0;
            _messageBytes = 0;
        }
    }

    /// <summary>
    /// Sets the number of reads that the replica has taken from the inbox but not yet completed. These still count
    /// towards the inbox's limit on reads. Only the replica's thread may call this.
    /// </summary>
    public void HoldReads(int reads)
    {
        if (_readsHeld == reads)
        {
            return;
        }

        lock (_lock)
        {
            _readsHeld = reads;
        }
    }

    /// <summary>Closes the inbox, so that further requests fail with <see cref="NodeStoppedException"/>.</summary>
    public void Close(string because)
    {
        lock (_lock)
        {
            _closedBecause ??= because;
        }
    }

    public static bool Fits(int bytes, long held, long max) =>
        held == 0 || held + bytes <= (bytes <= SmallBytes ? max : max - (max / 16));

    public void ThrowIfClosed()
    {
        if (_closedBecause is not null)
        {
            throw new NodeStoppedException(_closedBecause);
        }
    }
}

using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Limits the total cost of this node's writes that are proposed but not yet applied. Because entries are applied in
/// order, this limits how long one user's writes can delay another user's. Writes beyond the limit wait in a fair
/// queue. Thread-safe.
/// </summary>
/// <remarks>
/// Time is measured in ticks, and callers are resumed through the executor, so that the simulator can run this class.
/// </remarks>
internal sealed class LogWindow
{
    /// <summary>
    /// Estimating a write's cost stops counting at this many units of work. One unit is about one key read or written.
    /// </summary>
    public const int UnitsMeasured = 4_096;

    /// <summary>The window's capacity in units of work. Applying this much work takes about 0.1 s.</summary>
    private const int UnitsMax = 1_000_000;

    /// <summary>
    /// The window's capacity in operations. A write whose estimated cost exceeds <see cref="UnitsMeasured"/> is counted
    /// by its number of operations instead of by units of work.
    /// </summary>
    private const int OperationsMax = 32;

    /// <summary>
    /// A write whose work exceeds <see cref="UnitsMeasured"/> counts as at least this many operations, so that at most
    /// four such writes are in flight.
    /// </summary>
    private const int OperationsMin = OperationsMax / 4;

    /// <summary>
    /// As long as no more than this many writes are in flight, small writes skip the window's accounting and its lock.
    /// </summary>
    private const int FreeWritesMax = 8_192;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, long> _held = new(StringComparer.Ordinal);
    private readonly FairQueue<string, Reservation> _queue;
    private readonly IExecutor _executor;
    private readonly long _bytesMax;
    private readonly int _waitersMax;

    /// <summary>
    /// The reservations of writes whose callers timed out or cancelled. Each is stored with the log's last index at
    /// that moment, and is released once that index has been applied.
    /// </summary>
    private readonly List<(Action Release, ulong Index)> _abandoned = [];

    private long _bytes;
    private long _tick;
    private string? _stopReason;

    public LogWindow(NodeOptions options, IExecutor executor)
    {
        _executor = executor;
        _bytesMax = Math.Max(1, Math.Min(options.InboxBytesMax, options.MemoryBytesMax / 16) / 3);
        _waitersMax = options.InboxMax;
        _queue = new FairQueue<string, Reservation>(user => _held.GetValueOrDefault(user));
    }

    /// <summary>
    /// Returns the command's user name, which is empty without authentication and for in-process callers.
    /// </summary>
    public static string UserOf(Command command) => command.Identity?.User ?? "";

    /// <summary>
    /// Returns how many bytes of the window a write occupies; 0 if it is small enough to bypass the window.
    /// </summary>
    /// <param name="units">The write's estimated work.</param>
    /// <param name="pendingWrites">This node's writes in flight.</param>
    public long CostOf(Command command, long units, long pendingWrites)
    {
        var workBytes = units > UnitsMeasured
            ? _bytesMax * Math.Clamp(OperationsOf(command as Txn), OperationsMin, OperationsMax) / OperationsMax
            : _bytesMax * units / UnitsMax;
        var bytes = WorkEstimate.BytesOf(command) + workBytes;
        return bytes > Propose.SmallCommandBytes ? bytes
            : pendingWrites > FreeWritesMax ? Propose.SmallCommandBytes
            : 0;
    }

    /// <summary>
    /// Requests room in the window for a write. If the window is full, the returned reservation's task completes when
    /// room is granted. The caller must call <see cref="Leave"/> afterwards.
    /// </summary>
    /// <exception cref="KvorumException">
    /// Too many of this user's writes are already waiting, or the node has stopped.
    /// </exception>
    public Reservation Enter(string user, long bytes, long deadlineTick)
    {
        var slot = new Reservation(user, bytes, deadlineTick);
        lock (_lock)
        {
            if (_stopReason is { } reason)
            {
                throw new NodeStoppedException(reason);
            }

            slot.MustWait = _bytes >= _bytesMax;
            if (slot.MustWait)
            {
                _queue.Add(user, _queue.CountOf(user) < _waitersMax ? slot.Link : throw Refusal());
            }
            else
            {
                Take(slot);
            }
        }

        return slot;
    }

    /// <param name="lastIndex">
    /// If the write may still be applied, the log's last index; the reservation is then kept until that index is
    /// applied. Otherwise 0.
    /// </param>
    public void Leave(Reservation slot, ulong lastIndex = 0)
    {
        lock (_lock)
        {
            if (!slot.IsTaken)
            {
                _queue.Remove(slot.Link);
            }
            else if (lastIndex > 0)
            {
                ReleaseOnceApplied(lastIndex, () => Release(slot));
            }
            else
            {
                Release(slot);
            }
        }
    }

    /// <summary>
    /// Keeps the reservation of a timed-out or cancelled write until the given log index has been applied. If it were
    /// released at once, clients could bypass the limits by using short deadlines.
    /// </summary>
    public void ReleaseOnceApplied(ulong lastIndex, Action release)
    {
        lock (_lock)
        {
            _abandoned.Add((release, lastIndex));
        }
    }

    /// <summary>
    /// Once per tick, releases the reservations of timed-out or cancelled writes whose entries have been applied, and
    /// fails waiting writes whose deadline has passed. Runs on the replica's thread.
    /// </summary>
    public void OnTurn(long tick, NodeStatus status)
    {
        if (tick == _tick)
        {
            return;
        }

        _tick = tick;
        lock (_lock)
        {
            for (var i = _abandoned.Count - 1; i >= 0; i--)
            {
                if (status.AppliedIndex >= Math.Min(_abandoned[i].Index, status.LastLogIndex))
                {
                    _abandoned[i].Release();
                    _abandoned.RemoveAt(i);
                }
            }

            foreach (var slot in _queue.Count > 0 ? _queue.ToArray() : [])
            {
                if (slot.DeadlineTick <= tick)
                {
                    Wake(slot, status.Leader is null ? new NoLeaderException() : Refusal());
                }
            }
        }
    }

    public void Stop(string reason)
    {
        lock (_lock)
        {
            _stopReason = reason;
            Array.ForEach(_queue.ToArray(), slot => Wake(slot, new NodeStoppedException(reason)));
        }
    }

    /// <summary>Counts a transaction's comparisons and operations, including nested ones and both branches.</summary>
    public static int OperationsOf(Txn? txn) => txn is null
        ? 0
        : txn.Compares.Count + txn.Then.Concat(txn.Else).Sum(static operation => 1 + OperationsOf(operation.Txn));

    private static OverloadedException Refusal() =>
        new("the log's window for large and expensive writes") { Resource = LoadResource.Log };

    private void Take(Reservation slot)
    {
        slot.IsTaken = true;
        _bytes += slot.Bytes;
        _held[slot.User] = _held.GetValueOrDefault(slot.User) + slot.Bytes;
    }

    private void Release(Reservation slot)
    {
        _bytes -= slot.Bytes;
        _held[slot.User] -= slot.Bytes;
        if (_held[slot.User] == 0)
        {
            _held.Remove(slot.User);
        }

        while (_bytes < _bytesMax && _queue.Next?.Value is { } next)
        {
            Take(next);
            Wake(next, error: null);
        }
    }

    private void Wake(Reservation slot, KvorumException? error)
    {
        _queue.Remove(slot.Link);
        slot.Error = error;
        _executor.Queue(slot);
    }

    /// <summary>One write in the window or in its queue. Guarded by the window's lock.</summary>
    internal sealed class Reservation(string user, long bytes, long deadlineTick)
        : TaskCompletionSource, IThreadPoolWorkItem
    {
        public string User => user;

        public long Bytes => bytes;

        public long DeadlineTick => deadlineTick;

        public LinkedListNode<Reservation> Link => field ??= new(this);

        public bool MustWait { get; set; }

        public bool IsTaken { get; set; }

        public KvorumException? Error { get; set; }

        public void Execute()
        {
            _ = Error is null ? TrySetResult() : TrySetException(Error);
            _ = Task.Exception; // Observe the exception, since the caller may have cancelled.
        }
    }
}

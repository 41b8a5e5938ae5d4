namespace Kvorum.Client;

/// <summary>
/// The holders and waiters (tickets) that one session has for one lock name (docs/layouts.md, "Lock keys"). All access
/// must be under the session's <c>_gate</c>.
/// </summary>
/// <remarks>
/// Only the holders and the first waiter have keys in the cluster; the other waiters queue in memory. Passing the lock
/// on within a session therefore takes one transaction, which deletes the holder's key, puts the next waiter's key and
/// reads all of the lock's keys. The lock is granted only on the basis of such a read. A watch event merely triggers
/// another read.
/// </remarks>
internal sealed class TicketQueue(LockSession session, string prefix)
{
    private const char ReaderMark = 'r';
    private const char ExclusiveMark = 'x';

    private static readonly ListOptions KeysOnly = new() { IsKeysOnly = true };

    private readonly KeyRange _range = KeyRange.Prefix(prefix);
    private readonly LinkedList<Ticket> _waiters = [];
    private readonly Dictionary<Bytes, Ticket> _byKey = [];
    private readonly List<Ticket> _leaving = [];
    private readonly List<Ticket> _timedOut = [];

    /// <summary>
    /// The first waiter. It is the only waiter that has a key in the cluster, or is about to get one.
    /// </summary>
    private Ticket? _first;

    private int _exclusiveHolders;
    private bool _isStale;
    private Request _sent;

    public string Prefix => prefix;

    public bool IsEmpty => _byKey.Count == 0 && _waiters.Count == 0;

    /// <summary>Whether the queue has operations to send.</summary>
    public bool IsDue => !IsEmpty
        && (_isStale || _leaving.Count > 0 || _timedOut.Count > 0 || _first is { Token: 0 } || CanAdvance);

    /// <summary>Whether the lock is held, as far as this session knows.</summary>
    public bool IsKnownHeld => _exclusiveHolders > 0 || _first is { Token: > 0 };

    /// <summary>
    /// The tickets that are releasing the lock, but whose keys have not been deleted yet and so still block other
    /// waiters.
    /// </summary>
    public IEnumerable<Ticket> Unreleased => _leaving.Where(ticket => ticket is { Token: > 0, IsReleased: false });

    /// <summary>
    /// Whether the session has already scheduled this queue's operations: they are waiting to be sent, are in a running
    /// transaction, or are waiting for a retry after a failed transaction.
    /// </summary>
    public bool IsScheduled { get; set; }

    /// <summary>
    /// Whether this queue's operations are sent in their own transaction instead of being batched with those of other
    /// queues. This is set after the cluster refuses a batch, because another queue's operations may have caused the
    /// refusal.
    /// </summary>
    public bool IsIsolated { get; set; }

    /// <summary>
    /// Whether the next local waiter should now put its key into the cluster to queue for the lock. It does not need a
    /// key yet while holders from this same session are blocking it.
    /// </summary>
    private bool CanAdvance => _first is null && _waiters.First?.Value.Admission is { } next
        && (next.IsReader || _exclusiveHolders < next.HoldersMax);

    public void Add(Ticket ticket) => _waiters.AddLast(ticket.Node);

    /// <summary>
    /// Marks a ticket (a request for the lock) as timed out. Whether it acquires the lock or gives up is decided only
    /// when the lock's keys are next read, so a request with a zero timeout still gets one attempt.
    /// </summary>
    public void TimeOut(Ticket ticket) => _timedOut.Add(ticket);

    public void MarkStale() => _isStale = true;

    public Task LeaveAsync(Ticket ticket)
    {
        if (ticket.Left is null)
        {
            ticket.Left = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            ticket.Admitted.TrySetResult(false);
            if (HasKey(ticket))
            {
                Withdraw(ticket);
                _leaving.Add(ticket);
            }
            else
            {
                ticket.Node.List?.Remove(ticket.Node);
                ticket.Left.SetResult();
            }
        }

        return ticket.Left.Task;
    }

    public void Monitor(Ticket holder)
    {
        holder.IsMonitored = true;
        if (holder is { IsHolder: true, Watch: null })
        {
            session.Watch(holder, KeyRange.Of(holder.Key), holder.SeenRevision + 1);
        }
    }

    /// <summary>
    /// Adds this queue's pending operations to a transaction, at most <paramref name="stepsMax"/> of them. That limit
    /// must be at least 2. All the operations are safe to repeat.
    /// </summary>
    public void AddSteps(List<Step> steps, int stepsMax, string owner, long leaseId)
    {
        if (IsIsolated && _leaving.Count > 0)
        {
            // Send only the deletes, which release the lock. A put could be refused, for example during a NOSPACE
            // alarm, and would then make the whole transaction fail.
            _sent = new Request(Math.Min(_leaving.Count, stepsMax), Joining: null, ListStep: null, TimedOut: 0);
            steps.AddRange(_leaving.Take(stepsMax).Select(ticket => Step.Delete(ticket.Key)));
            return;
        }

        // Put at most one waiter's key per transaction, because the key's revision serves as the fencing token and must
        // be unique. The key must also differ from every key that the same transaction deletes.
        if (CanAdvance)
        {
            _first = _waiters.First!.Value; // CanAdvance implies a waiter.
            _waiters.RemoveFirst();
            AssignKey(_first, owner);
        }

        var joining = _first is { Token: 0 } ? _first : null;
        var deletes = Math.Min(_leaving.Count, stepsMax - (joining is null ? 1 : 2));
        for (var i = 0; i < deletes; i++)
        {
            steps.Add(Step.Delete(_leaving[i].Key));
        }

        if (joining is not null)
        {
            steps.Add(Step.Put(joining.Key, joining.Admission.Claim(), leaseId));
        }

        var lists = _isStale || _first is not null || _timedOut.Count > 0;
        var timedOut = deletes == _leaving.Count ? _timedOut.Count : 0;
        _sent = new Request(deletes, joining, lists ? steps.Count : null, timedOut);
        _isStale = false;
        if (lists)
        {
            steps.Add(Step.List(_range, KeysOnly));
        }
    }

    public void OnCommitted(TransactionResult result)
    {
        var sent = _sent;
        _sent = default;
        IsIsolated = false;
        sent.Joining?.MayHaveKey = true;
        for (var i = 0; i < sent.Deletes; i++)
        {
            _byKey.Remove(_leaving[i].Key);
            _leaving[i].Left?.TrySetResult();
        }

        _leaving.RemoveRange(0, sent.Deletes);
        if (sent.ListStep is not { } step)
        {
            return;
        }

        Confirm(result.Steps[step].Items, result.Revision, sent.Joining);
        if (_first is { Token: > 0 } first)
        {
            Decide(first, result.Steps[step].Items);
        }

        if (!CanAdvance)
        {
            _timedOut[..sent.TimedOut].ForEach(ticket => ticket.Admitted.TrySetResult(false));
        }

        _timedOut.RemoveAll(ticket => ticket.Admitted.Task.IsCompleted);
    }

    /// <summary>Handles a transaction that did not commit, so that its steps are sent again.</summary>
    public void OnNotCommitted(bool mayBeApplied)
    {
        _sent.Joining?.MayHaveKey |= mayBeApplied;
        _isStale |= _sent.ListStep is not null;
        _sent = default;
    }

    /// <summary>
    /// Fails the waiters that have timed out with the given exception. Any keys that they may have put in the cluster
    /// are still deleted later.
    /// </summary>
    /// <param name="isFinal">Whether the failure is permanent. If so, waiters that have not timed out fail too.</param>
    public void Fail(Exception failure, bool isFinal)
    {
        Ticket?[] failed = isFinal ? [_first, .. _waiters] : [.. _timedOut];
        _timedOut.Clear();
        foreach (var ticket in failed)
        {
            if (ticket?.Admitted.TrySetException(failure) is true)
            {
                _ = LeaveAsync(ticket);
            }
        }

        _leaving.ForEach(ticket => ticket.Left?.TrySetResult());
        foreach (var ticket in _leaving.FindAll(one => !one.MayHaveKey))
        {
            if (_byKey.Remove(ticket.Key))
            {
                _leaving.Remove(ticket);
            }
        }
    }

    public IEnumerable<Ticket> Holders() => _byKey.Values.Where(ticket => ticket.IsHolder);

    /// <summary>
    /// Evicts all tickets that have keys, after the session's lease was lost. Holders lose the lock, and the first
    /// waiter queues again.
    /// </summary>
    public void Reset()
    {
        foreach (var ticket in _byKey.Values)
        {
            Evict(ticket);
            ticket.Left?.TrySetResult();
        }

        _leaving.Clear();
        _sent = default;
    }

    private bool HasKey(Ticket ticket) => _byKey.GetValueOrDefault(ticket.Key) == ticket;

    /// <summary>
    /// Gives the ticket the unused key with the lowest slot number. Keys are reused, because a new key for each ticket
    /// would leave tombstones that every range read of the lock's keys would have to scan.
    /// </summary>
    private void AssignKey(Ticket ticket, string owner)
    {
        var slot = 0;
        do
        {
            ticket.Key = $"{prefix}{owner}-{slot++}{(ticket.Admission.IsReader ? ReaderMark : ExclusiveMark)}";
        }
        while (!_byKey.TryAdd(ticket.Key, ticket));
    }

    /// <summary>
    /// Compares the tickets with the lock's keys as read from the cluster. It records the fencing token of the ticket
    /// whose key was just put (<c>joined</c>), and evicts tickets whose keys were deleted by someone else.
    /// </summary>
    private void Confirm(IReadOnlyList<KeyValue> listed, long revision, Ticket? joined)
    {
        foreach (var item in listed)
        {
            if (_byKey.TryGetValue(item.Key, out var own) && (own == joined || own.Token == item.CreateRevision))
            {
                own.Token = item.CreateRevision;
                own.SeenRevision = revision;
            }
        }

        foreach (var ticket in _byKey.Values)
        {
            if (ticket.Left is null && ticket.SeenRevision != revision)
            {
                Evict(ticket);
            }
            else if (ticket.IsMonitored)
            {
                Monitor(ticket);
            }
        }
    }

    private void Decide(Ticket first, IReadOnlyList<KeyValue> listed)
    {
        var ahead = listed.Where(item => item.CreateRevision < first.Token && item.LeaseId != 0
            && !(first.Admission.IsReader && item.Key.Span[^1] == ReaderMark)).ToList();
        if (ahead.Count < first.Admission.HoldersMax)
        {
            Withdraw(first);
            first.IsHolder = true;
            _exclusiveHolders += first.Admission.IsReader ? 0 : 1;
            first.Admitted.TrySetResult(true);
        }
        else if (first.Watch is null)
        {
            // For a lock, watch only the key just ahead in the queue, so that a release wakes only one session. For a
            // semaphore, watch all keys, because its holders may release in any order.
            var last = ahead.MaxBy(item => item.CreateRevision)!; // 'ahead' is not empty, as HoldersMax is at least 1.
            session.Watch(
                first, first.Admission.HoldersMax == 1 ? KeyRange.Of(last.Key) : _range, first.SeenRevision + 1);
        }
    }

    /// <summary>Handles a ticket whose key is gone: a holder loses the lock, and a waiter queues again.</summary>
    private void Evict(Ticket ticket)
    {
        _byKey.Remove(ticket.Key);
        if (ticket.IsHolder)
        {
            Ticket.SignalLoss([ticket]);
        }
        else if (ticket == _first)
        {
            ticket.Token = 0;
            ticket.MayHaveKey = false;
            _waiters.AddFirst(ticket.Node);
        }

        Withdraw(ticket);
    }

    /// <summary>
    /// Stops a ticket's watch, and stops counting the ticket as a holder of the lock or as the first waiter.
    /// </summary>
    private void Withdraw(Ticket ticket)
    {
        ticket.StopWatching();
        _first = ticket == _first ? null : _first;
        _exclusiveHolders -= ticket is { IsHolder: true, Admission.IsReader: false } ? 1 : 0;
        ticket.IsHolder = false;
    }

    /// <summary>Describes what this queue added to the transaction that is in flight.</summary>
    /// <param name="Deletes">
    /// How many keys the transaction deletes for tickets that released the lock or stopped waiting.
    /// </param>
    /// <param name="TimedOut">
    /// How many of the timed-out tickets are granted or refused the lock based on this transaction's read of the lock's
    /// keys.
    /// </param>
    private readonly record struct Request(int Deletes, Ticket? Joining, int? ListStep, int TimedOut);
}

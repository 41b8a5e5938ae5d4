namespace Kvorum.Client;

/// <summary>
/// One session's holders and waiters for one lock name (docs/formats.md, "Lock keys"). Guarded by the session's lock.
/// </summary>
/// <remarks>
/// Only holders and the first waiter have keys; the other waiters queue in memory. Passing the lock within a session
/// therefore takes one transaction, which deletes one key, puts the next and lists the queue. Only such a listing
/// grants the lock; a watch merely triggers another listing.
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

    /// <summary>Released holders whose keys still block others.</summary>
    public IEnumerable<Ticket> Unreleased => _leaving.Where(ticket => ticket is { Token: > 0, IsReleased: false });

    /// <summary>
    /// Whether the queue is waiting for a transaction, is part of one, or is pausing after a failed one.
    /// </summary>
    public bool IsScheduled { get; set; }

    /// <summary>
    /// Whether this queue's operations are sent in a transaction of their own. That is done after a batch was refused,
    /// because the cause may have been another queue in it.
    /// </summary>
    public bool IsIsolated { get; set; }

    /// <summary>
    /// Whether the next waiter should get a key now. It needs none while this session's own holders block it.
    /// </summary>
    private bool CanAdvance => _first is null && _waiters.First?.Value.Admission is { } next
        && (next.IsReader || _exclusiveHolders < next.HoldersMax);

    public void Add(Ticket ticket) => _waiters.AddLast(ticket.Node);

    /// <summary>
    /// Marks a ticket as timed out. The next listing decides its outcome, so a zero timeout still gets one attempt.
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
    /// Adds at most <paramref name="stepsMax"/> (2 or more) steps to a transaction. All are safe to repeat.
    /// </summary>
    public void AddSteps(List<Step> steps, int stepsMax, string owner, long leaseId)
    {
        if (IsIsolated && _leaving.Count > 0)
        {
            // Send only the deletes, so that a refused put, as under the NOSPACE alarm, cannot prevent a release.
            _sent = new Request(Math.Min(_leaving.Count, stepsMax), Joining: null, ListStep: null, TimedOut: 0);
            steps.AddRange(_leaving.Take(stepsMax).Select(ticket => Step.Delete(ticket.Key)));
            return;
        }

        // Put at most one key per transaction, because its revision is the fencing token, which must be unique. The key
        // must also differ from those that the same transaction deletes.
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

    /// <summary>Fails the waits that have timed out. Keys that may exist are still deleted later.</summary>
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
    /// Assigns the lowest free key. Keys are reused, because unique ones would leave tombstones for every listing to
    /// scan.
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
    /// Records the new ticket's fencing token, and evicts tickets whose keys were deleted externally.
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
            // Watch only the predecessor, so that a release wakes one session. A semaphore watches all keys, because
            // its holders leave in any order.
            var last = ahead.MaxBy(item => item.CreateRevision)!; // HoldersMax is at least 1.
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

    /// <summary>Ends a ticket's role as a holder or as the first waiter.</summary>
    private void Withdraw(Ticket ticket)
    {
        ticket.StopWatching();
        _first = ticket == _first ? null : _first;
        _exclusiveHolders -= ticket is { IsHolder: true, Admission.IsReader: false } ? 1 : 0;
        ticket.IsHolder = false;
    }

    /// <summary>This queue's part of the transaction in flight.</summary>
    /// <param name="Deletes">How many keys of released or withdrawn tickets the transaction deletes.</param>
    /// <param name="TimedOut">
    /// How many of the timed-out tickets get their outcome from this transaction's listing.
    /// </param>
    private readonly record struct Request(int Deletes, Ticket? Joining, int? ListStep, int TimedOut);
}

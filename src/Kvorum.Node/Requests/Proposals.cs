using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks every proposal from its submission (<see cref="Submit"/>) until it is applied (<see cref="Settle"/>). It
/// queues batches of proposals while no leader is known, and tracks batches that were forwarded to the leader until
/// they become log entries. Used only on the replica's thread, unless stated otherwise.
/// </summary>
/// <param name="lastRequestId">
/// The id after which request ids start. It differs between restarts, so that a late response to an earlier process
/// matches no request.
/// </param>
internal sealed class Proposals(
    ReplicaInbox inbox, Func<CompletionBatcher> newCompletions, NodeMetrics metrics, int callersMax, long bytesMax,
    int proposalsMax, long batchBytesMax, ulong lastRequestId, int heartbeatTicks = 10)
{
    /// <summary>How long large batches wait after the leader refused one.</summary>
    private const int RefusedPauseTicks = 3;

    private readonly ProposalQueue _queue = new(inbox, callersMax, bytesMax);
    private readonly PendingProposals _pending = new();
    private readonly CompletionBatcher _completions = newCompletions();
    private readonly CompletionBatcher _applierCompletions = newCompletions();
    private readonly LinkedList<ProposalBatch> _held = new();
    private readonly List<ForwardedBatch> _forwarded = [];
    private readonly ProposalThrottle _throttle = new(batchBytesMax, heartbeatTicks);
    private readonly ProposalTimer _timer = new();
    private ulong _lastRequestId = lastRequestId;
    private ProposalBatch? _current;
    private bool _hasGivenUp;
    private int _pauseTicks;

    /// <summary>
    /// The number of batches at the head of the queue that were refused during a leadership transfer. While it is above
    /// 0, nothing is proposed.
    /// </summary>
    private int _deferred;

    /// <summary>
    /// Whether a large batch was just refused. While this is true, only small batches, such as lease renewals, are
    /// proposed.
    /// </summary>
    private bool _isLargeRefused;

    /// <summary>
    /// Whether large batches are held back until the connections to peers have capacity. Small batches are proposed
    /// ahead of them meanwhile.
    /// </summary>
    private bool _isPaced;

    /// <summary>
    /// Whether any command has been submitted with a <c>ProposalTimeline</c> for tracing. Until then, no timestamps are
    /// taken for Raft steps.
    /// </summary>
    private volatile bool _isTimed;

    /// <summary>
    /// Queues a command from any thread. The caller must then wake the replica, and can stop waiting by cancelling the
    /// result.
    /// </summary>
    /// <exception cref="KvorumException">The queue is full, or the node has stopped.</exception>
    public PendingProposal Submit(
        Command command, long deadlineTick, long askedAt = 0, bool mayRereadRows = true,
        ProposalTimeline? timeline = null, bool hasShortTimeout = false)
    {
        if (timeline is not null && !_isTimed)
        {
            _isTimed = true;
        }

        var waiter = new PendingProposal(deadlineTick, askedAt, hasShortTimeout)
        {
            Retryable = mayRereadRows && command.Session is not null && CommandCost.NeedsView(command) ? command : null,
            Timeline = timeline,
        };
        try
        {
            _queue.Add(command, waiter);
            return waiter;
        }
        catch (OverloadedException)
        {
            metrics.CountFailedProposal(hasShortTimeout: false);
            throw;
        }
    }

    /// <summary>
    /// Completes the proposals of the applied entries with their results. Runs on the applier's thread.
    /// </summary>
    public void Settle(ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results)
    {
        _pending.Settle(entries, results, _applierCompletions);
        _applierCompletions.Flush();
    }

    /// <summary>Gives the caller of a committed entry its result before the entry is applied.</summary>
    public void CompleteEarly(EntryId entry, in CommandResult result)
    {
        if (_pending.Take(entry) is { } waiter)
        {
            _completions.Complete(waiter, result);
            _completions.Flush();
        }
    }

    /// <summary>
    /// Fails pending proposals with an unknown outcome if this node installed a snapshot instead of applying their
    /// entries. Runs on the applier's thread.
    /// </summary>
    public void SettleUnknown(LogIndex index)
    {
        _pending.SettleUnknown(index, _applierCompletions);
        _applierCompletions.Flush();
    }

    /// <summary>
    /// Drains the submitted commands and splits them into batches. Called once per iteration of the replica's loop.
    /// </summary>
    public void TakeSubmitted()
    {
        _isLargeRefused = _pauseTicks > 0;
        if (_queue.Drain() is not { } batch)
        {
            return;
        }

        var first = 0;
        var bytes = 0L;
        var isWaiting = _held.Count > 0 || _throttle.IsFull(LargeForwardedBytes);
        for (var i = 0; i < batch.Count; i++)
        {
            var size = batch.Commands[i].Length;
            var changesKind = i > first && isWaiting && IsSmall(size, 1) != IsSmall(bytes, i - first);
            if (i - first == proposalsMax || changesKind || (i > first && bytes + size > LinkWindow.InitialBytes))
            {
                _held.AddLast(Slice(batch, first, i - first));
                first = i;
                bytes = 0;
                isWaiting = true;
            }

            bytes += size;
        }

        _held.AddLast(first == 0 ? batch : Slice(batch, first, batch.Count - first));
    }

    /// <summary>Queues a command that the node itself proposes, which has no waiting caller.</summary>
    public void Add(Command command)
    {
        var bytes = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, bytes);
        var batch = new ProposalBatch();
        batch.Add(bytes, new PendingProposal(long.MaxValue));
        _queue.Hold(bytes.Length);
        _held.AddLast(batch);
    }

    /// <summary>
    /// Returns the next batch to propose; null if there is none, no leader is reachable, or the batches must wait.
    /// </summary>
    public Propose? Next(bool hasLeader)
    {
        if (!hasLeader || _deferred > 0 || _held.First is not { } head)
        {
            return null;
        }

        _isPaced = _throttle.IsFull(LargeForwardedBytes);
        _current = _isLargeRefused || _isPaced
            ? _held.FirstOrDefault(static batch => IsSmall(batch.Bytes, batch.Count))
            : head.Value;

        // Limit the bytes in flight to the leader. Otherwise the transport's queue could overflow and drop a batch,
        // whose outcome would then be unknown.
        if (_current is null || ForwardedBytes > 3 * batchBytesMax)
        {
            return null;
        }

        return new Propose(_current.Commands.AsMemory(0, _current.Count), ++_lastRequestId);
    }

    /// <summary>
    /// Updates the throttle and the proposals' tracing timestamps. Call it after each Raft step, before the step's
    /// effects are carried out.
    /// </summary>
    public void Stepped(RaftNode raft, Input input, Effects effects)
    {
        if (_throttle.AppendedBytes > 0 || input is Propose)
        {
            _throttle.OnSent(raft.SentIndex);
        }

        if (_isTimed)
        {
            _timer.Stepped(raft, input, effects, _current);
        }
    }

    /// <summary>Whether a batch may still be in flight to the leader, even if its callers have given up.</summary>
    public bool AwaitsLeader => _forwarded.Count > 0 || _hasGivenUp;

    private long ForwardedBytes => _forwarded.Sum(static batch => batch.Bytes);

    /// <summary>
    /// The total size of the large batches that are in flight to the leader. Small batches are not counted: they are
    /// never throttled, so a steady flow of them would keep large batches throttled forever.
    /// </summary>
    private long LargeForwardedBytes =>
        _forwarded.Sum(static batch => IsSmall(batch.Bytes, batch.Waiters.Length) ? 0 : batch.Bytes);

    /// <summary>Fails the batch that <see cref="Next"/> returned, without proposing it.</summary>
    public void RefuseNext(KvorumException reason)
    {
        Invariant.Holds(_current is not null, "Only a batch returned by Next can be refused.");
        var batch = _current;
        _held.Remove(batch);
        _current = null;
        _queue.Release(batch.Count, batch.Bytes);
        Fail(batch.Waiters.AsSpan(0, batch.Count), reason);
    }

    /// <summary>
    /// Registers the callers of the batch that was just appended, starting at <paramref name="first"/>. It must be
    /// called before those entries can be applied.
    /// </summary>
    public void OnAppended(EntryId first)
    {
        Invariant.Holds(_current is not null, "Only a proposed batch is appended.");
        Register(first, _current.Waiters.AsSpan(0, _current.Count));
        Pace(first, _current.Count, _current.Bytes);
    }

    /// <returns>
    /// False if the caller should stop proposing for now. A refused batch keeps its position in the queue.
    /// </returns>
    public bool OnProposed(Propose propose, ProposeOutcome outcome)
    {
        Invariant.Holds(_current is not null, "Only a proposed batch has an outcome.");
        switch (outcome.Result)
        {
            case ProposeResult.Appended:
                _queue.Release(_current.Count, _current.Bytes);
                break;
            case ProposeResult.Forwarded:
                // Keep counting the batch against the queue's limits until the leader responds. That bounds the amount
                // of data sent to an unresponsive leader.
                _forwarded.Add(new ForwardedBatch(propose.RequestId, _current)
                {
                    SentAt = _throttle.Now,
                    BytesAhead = _throttle.AppendedBytes + ForwardedBytes + _current.Bytes,
                });
                break;
            case ProposeResult.Refused when !IsSmall(_current.Bytes, _current.Count):
                _isLargeRefused = true;
                return true;
            default:
                return false;
        }

        _held.Remove(_current);
        _current = null;
        return true;
    }

    /// <summary>Handles the leader's response to a forwarded batch, or to a part of a large one.</summary>
    public void OnForwarded(ForwardOutcome outcome)
    {
        var at = _forwarded.FindIndex(batch => batch.RequestId == outcome.RequestId);
        if (at < 0)
        {
            return;
        }

        var batch = _forwarded[at];
        if (batch.IsAnswered(outcome.Offset))
        {
            return; // The response is a duplicate.
        }

        var part = batch.Waiters.AsSpan(outcome.Offset, outcome.Count);
        _throttle.OnResponse(batch.SentAt, batch.BytesAhead);
        if (outcome.Accepted)
        {
            Register(outcome.First, part);
            Pace(outcome.First, outcome.Count, batch.Bytes * outcome.Count / batch.Waiters.Length);
        }
        else if (outcome.IsHandingOver)
        {
            Defer(Slice(batch.Sent, outcome.Offset, outcome.Count));
        }
        else if (!IsSmall(batch.Bytes, batch.Waiters.Length))
        {
            // Retry a large batch after a pause, since the leader may have been short of memory. That is safe, because
            // a leader never appends a request that it has refused.
            var again = Slice(batch.Sent, outcome.Offset, outcome.Count);
            _queue.Hold(again.Bytes, again.Count);
            _held.AddFirst(again);
            _pauseTicks = RefusedPauseTicks;
        }
        else
        {
            Fail(part, new NoLeaderException());
        }

        batch.MarkAnswered(outcome.Offset, outcome.Count);
        if (batch.Answered == batch.Waiters.Length)
        {
            Remove(at);
        }
    }

    /// <summary>
    /// Keeps waiting for the batches in flight during a leadership transfer, because the old leader will still respond
    /// to them.
    /// </summary>
    public void OnTransfer(long untilTick) => _forwarded.ForEach(batch => batch.AwaitedUntil ??= untilTick);

    /// <summary>
    /// Fails the batches that were forwarded to the old leader and have no response yet; their outcome is unknown.
    /// Batches keep waiting if the old leader is handing over in a leadership transfer.
    /// </summary>
    public void OnLeaderChanged()
    {
        GiveUp(0, isLeaderGone: true);
        _deferred = 0;
        _hasGivenUp = false;
        _isPaced = false;
        _throttle.Clear();
    }

    /// <summary>
    /// Fails the proposals whose deadline is at or before <c>untilTick</c>. It is called while this node is impaired,
    /// for example by a full disk, and is not expected to recover before that tick.
    /// </summary>
    public void Refuse(long untilTick, Impairment impairment)
    {
        var unknown = new OutcomeUnknownException(
            $"this node cannot apply it, because {NodeImpairedException.CauseOf(impairment)}");
        ExpireHeld(untilTick, new NodeImpairedException(impairment));
        foreach (var waiter in _pending.Waiters().Concat(_forwarded.SelectMany(static batch => batch.Unanswered())))
        {
            if (waiter is { IsDone: false, IsRelayed: false } && waiter.DeadlineTick <= untilTick)
            {
                _completions.Fail(waiter, unknown);
            }
        }

        _completions.Flush();
    }

    /// <summary>Fails the proposals whose deadline has passed. Called once per tick.</summary>
    public void Expire(long tick)
    {
        Volatile.Write(ref metrics.ProposalsPending, _queue.Count + _pending.Count);
        _pending.Expire(tick, _completions);
        _pauseTicks = Math.Max(0, _pauseTicks - 1);
        _deferred = 0;
        GiveUp(tick, isLeaderGone: false);
        _throttle.OnTick(tick);
        ExpireHeld(tick);
        for (var i = _forwarded.Count - 1; i >= 0; i--)
        {
            var waiting = 0;
            foreach (var waiter in _forwarded[i].Unanswered())
            {
                if (waiter.DeadlineTick > tick)
                {
                    waiting++;
                }
                else if (!waiter.IsDone)
                {
                    _completions.Fail(waiter, new OutcomeUnknownException("the leader did not respond in time"));
                }
            }

            if (waiting == 0)
            {
                _hasGivenUp = true;
                Remove(i);
            }
        }

        _completions.Flush();
    }

    public void FailAll(string why)
    {
        TakeSubmitted();
        foreach (var batch in _held)
        {
            Fail(batch.Waiters.AsSpan(0, batch.Count), new NodeStoppedException(why));
        }

        _held.Clear();
        foreach (var batch in _forwarded)
        {
            Fail(batch.Unanswered(), new OutcomeUnknownException(why));
        }

        _forwarded.Clear();
        _pending.FailAll(why, _completions);
        _completions.Flush();
    }

    /// <summary>
    /// Removes and fails the queued commands whose deadline has passed. They were never appended, so they certainly had
    /// no effect.
    /// </summary>
    private void ExpireHeld(long tick, KvorumException? reason = null)
    {
        for (var left = _held.Count; left > 0; left--)
        {
            var batch = _held.First();
            _held.RemoveFirst();
            var kept = 0;
            var bytes = batch.Bytes;
            for (var i = 0; i < batch.Count; i++)
            {
                var waiter = batch.Waiters[i];
                if ((waiter.DeadlineTick <= tick && (reason is null || !waiter.IsRelayed)) || waiter.IsDone)
                {
                    _completions.Fail(waiter, reason ?? (_isPaced
                        ? new OverloadedException("the link to the peers") { Resource = LoadResource.Log }
                        : new NoLeaderException()));
                    batch.Bytes -= batch.Commands[i].Length;
                    continue;
                }

                batch.Commands[kept] = batch.Commands[i];
                batch.Waiters[kept++] = waiter;
            }

            _queue.Release(batch.Count - kept, bytes - batch.Bytes);
            batch.Count = kept;
            if (kept > 0)
            {
                _held.AddLast(batch);
            }
        }
    }

    private static bool IsSmall(long bytes, int commands) => bytes <= commands * (long)Propose.SmallCommandBytes;

    /// <summary>
    /// Puts a refused batch back in the queue, ahead of newer batches. Nothing more is proposed until the next tick or
    /// change of leader.
    /// </summary>
    private void Defer(ProposalBatch batch)
    {
        var next = _held.First;
        for (var i = 0; i < _deferred; i++)
        {
            next = next?.Next;
        }

        _ = next is null ? _held.AddLast(batch) : _held.AddBefore(next, batch);
        _queue.Hold(batch.Bytes, batch.Count);
        _deferred++;
    }

    private void GiveUp(long tick, bool isLeaderGone)
    {
        for (var i = _forwarded.Count - 1; i >= 0; i--)
        {
            if (_forwarded[i].AwaitedUntil is { } until ? until <= tick : isLeaderGone)
            {
                Fail(_forwarded[i].Unanswered(), new OutcomeUnknownException("contact with the leader was lost"));
                Remove(i);
            }
        }
    }

    private void Pace(EntryId first, int count, long bytes)
    {
        if (!IsSmall(bytes, count))
        {
            _throttle.OnAppended(first.Index.Plus((ulong)count - 1), bytes);
        }
    }

    private void Remove(int forwarded)
    {
        var batch = _forwarded[forwarded];
        _forwarded.RemoveAt(forwarded);
        _queue.Release(batch.Waiters.Length, batch.Bytes);
    }

    private void Register(EntryId first, ReadOnlySpan<PendingProposal> waiters)
    {
        if (_pending.TryRegister(first, waiters))
        {
            metrics.ProposalsAccepted += waiters.Length;
        }
        else
        {
            Fail(waiters, new OutcomeUnknownException("the leader's response arrived after the entry was applied"));
        }
    }

    private void Fail(ReadOnlySpan<PendingProposal> waiters, Exception error)
    {
        foreach (var waiter in waiters)
        {
            _completions.Fail(waiter, error);
        }

        _completions.Flush();
    }

    private static ProposalBatch Slice(ProposalBatch batch, int first, int count)
    {
        var slice = new ProposalBatch();
        for (var i = first; i < first + count; i++)
        {
            slice.Add(batch.Commands[i], batch.Waiters[i]);
        }

        return slice;
    }

    /// <summary>A batch in flight to the leader, which may respond to it in several parts.</summary>
    private sealed class ForwardedBatch(ulong requestId, ProposalBatch sent)
    {
        private readonly bool[] _isAnswered = new bool[sent.Count];

        public ulong RequestId { get; } = requestId;

        public PendingProposal[] Waiters { get; } = sent.Waiters[..sent.Count];

        public ProposalBatch Sent => sent;

        public long Bytes => sent.Bytes;

        public long SentAt { get; init; }

        public long BytesAhead { get; init; }

        public int Answered { get; private set; }

        /// <summary>The tick until which to wait for the old leader's response after a leadership transfer.</summary>
        public long? AwaitedUntil { get; set; }

        public bool IsAnswered(int offset) => _isAnswered[offset];

        public void MarkAnswered(int first, int count)
        {
            _isAnswered.AsSpan(first, count).Fill(true);
            Answered += count;
        }

        public PendingProposal[] Unanswered()
        {
            if (Answered == 0)
            {
                return Waiters;
            }

            var left = new List<PendingProposal>(Waiters.Length - Answered);
            for (var i = 0; i < Waiters.Length; i++)
            {
                if (!_isAnswered[i])
                {
                    left.Add(Waiters[i]);
                }
            }

            return [.. left];
        }
    }
}

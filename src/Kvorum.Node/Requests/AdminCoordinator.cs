using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Coordinates membership changes and leadership transfers. It submits each request to the leader, retries while the
/// leader is busy, and tracks an accepted change until the change is committed. Used only on the replica's thread.
/// </summary>
/// <param name="lastRequestId">Request ids count up from this value, which is different after every restart.</param>
internal sealed class AdminCoordinator(IExecutor executor, NodeNames names, ulong lastRequestId)
{
    /// <summary>The maximum number of pending requests.</summary>
    public const int RequestsMax = 64;

    /// <summary>The ticks to wait before retrying after the leader was busy.</summary>
    public const int RetryTicks = 10;

    private readonly List<PendingAdmin> _pending = [];
    private readonly List<Settlement> _settled = [];
    private ulong _lastRequestId = lastRequestId;
    private bool _hasGivenUp;

    public void Add(List<PendingAdmin> requests)
    {
        foreach (var request in requests)
        {
            if (_pending.Count >= RequestsMax)
            {
                Settle(request, null, new OverloadedException("the membership change queue"));
            }
            else
            {
                _pending.Add(request);
            }
        }
    }

    /// <summary>Returns the next request to submit; null if none is ready or no leader is known.</summary>
    public Input? Next(RaftNode raft, long now)
    {
        if (_pending.Count == 0 || raft.Leader is not { } leader)
        {
            return null;
        }

        foreach (var request in _pending)
        {
            if (request.RequestId != 0 || request.Entry is not null || request.AcceptedBy is not null
                || request.NotBefore > now)
            {
                continue;
            }

            request.RequestId = ++_lastRequestId;
            request.SentTo = leader;
            if (request.Change is not { } change)
            {
                return new TransferLeadership(request.To, request.RequestId);
            }

            var plan = change.Plan(raft.Membership, [], leader, LogIndex.Zero);
            request.Plan = Describe(plan.Refusal, raft.Membership, plan.After);
            return new ChangeMembers(change, request.IsDryRun, request.RequestId);
        }

        return null;
    }

    public void OnOutcome(AdminOutcome outcome, long now)
    {
        if (outcome.RequestId == 0
            || _pending.Find(request => request.RequestId == outcome.RequestId) is not { } request)
        {
            return;
        }

        request.RequestId = 0;
        switch (outcome.Result)
        {
            case AdminResult.Accepted when request.IsDryRun:
                // Plan is not null: the Next method set it when it submitted the request.
                Finish(request, request.Plan! with { Refusal = null });
                break;
            case AdminResult.Accepted when request.Change is null:
                request.AcceptedBy = request.SentTo;
                break;
            case AdminResult.Accepted:
                request.Entry = outcome.Entry;
                break;
            case AdminResult.Refused or AdminResult.Busy when request.IsDryRun:
                Finish(request, request.Plan! with { Refusal = names.Resolve(outcome.Reason) });
                break;
            case AdminResult.Refused:
                Fail(request, new MemberChangeRefusedException(names.Resolve(outcome.Reason)));
                break;
            default:
                request.LastReason = outcome.Result == AdminResult.Busy ? outcome.Reason : request.LastReason;
                request.NotBefore = now + RetryTicks;
                break;
        }
    }

    /// <summary>Whether a request may still be in flight to the leader, even if its caller has given up.</summary>
    public bool AwaitsLeader => _hasGivenUp || _pending.Exists(request => request.RequestId != 0);

    /// <summary>
    /// Called when the leader changes. Completes the pending leadership transfers. Fails the membership changes that
    /// the old leader had not responded to, because their outcome is unknown.
    /// </summary>
    public void OnLeaderChanged(NodeId? leader)
    {
        _hasGivenUp = false;
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            var request = _pending[i];
            if (request.Change is null && (request.AcceptedBy ?? request.SentTo) is { } old)
            {
                var isThere = leader is not null && (request.To is null ? leader != old : leader == request.To);
                if (isThere && (request.AcceptedBy is not null || request.RequestId != 0))
                {
                    Finish(request, new MemberChangePlan(null, [], [], 0, 0));
                }
                else if (leader is not null && leader != old && request.AcceptedBy is not null)
                {
                    Fail(request, new OutcomeUnknownException(names.Resolve($"node {leader} became leader instead")));
                }
            }
            else if (request.RequestId != 0)
            {
                if (request.IsDryRun)
                {
                    request.RequestId = 0;
                }
                else
                {
                    Fail(request, new OutcomeUnknownException("contact with the leader was lost"));
                }
            }
        }
    }

    /// <summary>Completes the changes that are now committed, and fails those whose entry is gone.</summary>
    public void Check(RaftNode raft)
    {
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            var request = _pending[i];
            if (request.Entry is not { } entry)
            {
                continue;
            }

            if (raft.IsRemoved && request.Change is { Kind: MembershipChangeKind.Remove } change
                && change.Node == raft.Node)
            {
                // Plan is not null: the Next method set it when it submitted the request.
                Finish(request, request.Plan!);
            }
            else if (raft.CommitIndex < entry.Index || raft.CommittedMembership.IsJoint)
            {
                continue;
            }
            else if (raft.Contains(entry))
            {
                Finish(request, request.Plan! with { Refusal = null });
            }
            else
            {
                Fail(request, entry.Index < raft.LogStart.Index
                    ? new OutcomeUnknownException("a snapshot replaced its log entry")
                    : new MemberChangeRefusedException("a leader change dropped it before it was committed."));
            }
        }
    }

    public void Expire(long tick)
    {
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            var request = _pending[i];
            _hasGivenUp |= request.RequestId != 0 && (request.Task.IsCompleted || request.DeadlineTick <= tick);
            if (request.Task.IsCompleted)
            {
                _pending.RemoveAt(i); // The caller has cancelled.
            }
            else if (request.DeadlineTick <= tick)
            {
                Fail(request, request.RequestId != 0 || request.Entry is not null || request.AcceptedBy is not null
                    ? new OutcomeUnknownException("it timed out")
                    : request.LastReason is { } reason ? new MemberChangeRefusedException(names.Resolve(reason))
                    : new NoLeaderException());
            }
        }
    }

    public void FailAll(string why)
    {
        while (_pending.Count > 0)
        {
            var isInFlight = _pending[0].RequestId != 0 || _pending[0].Entry is not null;
            Fail(_pending[0], isInFlight ? new OutcomeUnknownException(why) : new NodeStoppedException(why));
        }

        DeliverResults();
    }

    /// <summary>Whether any results are waiting to be delivered to callers.</summary>
    public bool HasSettled => _settled.Count > 0;

    /// <summary>
    /// Delivers the results to the callers. Call it after publishing the status, so that the status reflects them.
    /// </summary>
    public void DeliverResults()
    {
        foreach (var settlement in _settled)
        {
            executor.Queue(settlement);
        }

        _settled.Clear();
    }

    private static MemberChangePlan Describe(string? refusal, Membership now, Membership? after)
    {
        ulong[] before = [.. now.Voters.ToArray().Select(node => node.Value)];
        ulong[] voters = after is null ? before : [.. after.Voters.ToArray().Select(node => node.Value)];
        var quorum = (voters.Length / 2) + 1;
        return new MemberChangePlan(refusal, before, voters, quorum, Math.Max(0, voters.Length - quorum));
    }

    private void Finish(PendingAdmin request, MemberChangePlan plan)
    {
        _pending.Remove(request);
        Settle(request, plan, null);
    }

    private void Fail(PendingAdmin request, Exception error)
    {
        _pending.Remove(request);
        Settle(request, null, error);
    }

    private void Settle(PendingAdmin request, MemberChangePlan? plan, Exception? error) =>
        _settled.Add(new Settlement(request, plan, error));

    private sealed class Settlement(PendingAdmin request, MemberChangePlan? plan, Exception? error)
        : IThreadPoolWorkItem
    {
        public void Execute()
        {
            if (error is not null)
            {
                request.TrySetException(error);
            }
            else if (plan is not null)
            {
                request.TrySetResult(plan);
            }
        }
    }
}

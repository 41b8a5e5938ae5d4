using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Coordinates membership changes and leadership transfers: submits each to the leader, retries while it is busy, and
/// tracks an accepted change until it is committed. Used only on the replica's thread.
/// </summary>
/// <param name="lastRequestId">The id after which request ids start. It differs between restarts.</param>
internal sealed class AdminDesk(IExecutor executor, NodeNames names, ulong lastRequestId)
{
    /// <summary>The most pending requests.</summary>
    public const int WishesMax = 64;

    /// <summary>The ticks to wait before retrying after the leader was busy.</summary>
    public const int AskAgainTicks = 10;

    private readonly List<PendingAdmin> _wishes = [];
    private readonly List<Settlement> _settled = [];
    private ulong _lastRequestId = lastRequestId;
    private bool _hasGivenUp;

    public void Add(List<PendingAdmin> wishes)
    {
        foreach (var wish in wishes)
        {
            if (_wishes.Count >= WishesMax)
            {
                Settle(wish, null, new OverloadedException("the membership change queue"));
            }
            else
            {
                _wishes.Add(wish);
            }
        }
    }

    /// <summary>Returns the next request to submit; null if none is ready or no leader is known.</summary>
    public Input? Next(RaftNode raft, long now)
    {
        if (_wishes.Count == 0 || raft.Leader is not { } leader)
        {
            return null;
        }

        foreach (var wish in _wishes)
        {
            if (wish.RequestId != 0 || wish.Entry is not null || wish.HandedOverBy is not null || wish.NotBefore > now)
            {
                continue;
            }

            wish.RequestId = ++_lastRequestId;
            wish.AskedOf = leader;
            if (wish.Change is not { } change)
            {
                return new TransferLeadership(wish.To, wish.RequestId);
            }

            var plan = change.Plan(raft.Membership, [], leader, LogIndex.Zero);
            wish.Plan = Describe(plan.Refusal, raft.Membership, plan.After);
            return new ChangeMembers(change, wish.IsDryRun, wish.RequestId);
        }

        return null;
    }

    public void OnOutcome(AdminOutcome outcome, long now)
    {
        if (outcome.RequestId == 0 || _wishes.Find(wish => wish.RequestId == outcome.RequestId) is not { } wish)
        {
            return;
        }

        wish.RequestId = 0;
        switch (outcome.Result)
        {
            case AdminResult.Accepted when wish.IsDryRun:
                Finish(wish, wish.Plan! with { Refusal = null }); // Next set the plan.
                break;
            case AdminResult.Accepted when wish.Change is null:
                wish.HandedOverBy = wish.AskedOf;
                break;
            case AdminResult.Accepted:
                wish.Entry = outcome.Entry;
                break;
            case AdminResult.Refused or AdminResult.Busy when wish.IsDryRun:
                Finish(wish, wish.Plan! with { Refusal = names.Resolve(outcome.Reason) });
                break;
            case AdminResult.Refused:
                Fail(wish, new MemberChangeRefusedException(names.Resolve(outcome.Reason)));
                break;
            default:
                wish.LastReason = outcome.Result == AdminResult.Busy ? outcome.Reason : wish.LastReason;
                wish.NotBefore = now + AskAgainTicks;
                break;
        }
    }

    /// <summary>Whether a request may still be in flight to the leader, even if its caller has given up.</summary>
    public bool AwaitsLeader => _hasGivenUp || _wishes.Exists(wish => wish.RequestId != 0);

    /// <summary>
    /// Completes pending transfers, and fails changes that the old leader did not respond to, since their outcome is
    /// unknown.
    /// </summary>
    public void OnLeaderChanged(NodeId? leader)
    {
        _hasGivenUp = false;
        for (var i = _wishes.Count - 1; i >= 0; i--)
        {
            var wish = _wishes[i];
            if (wish.Change is null && (wish.HandedOverBy ?? wish.AskedOf) is { } old)
            {
                var isThere = leader is not null && (wish.To is null ? leader != old : leader == wish.To);
                if (isThere && (wish.HandedOverBy is not null || wish.RequestId != 0))
                {
                    Finish(wish, new MemberChangePlan(null, [], [], 0, 0));
                }
                else if (leader is not null && leader != old && wish.HandedOverBy is not null)
                {
                    Fail(wish, new OutcomeUnknownException(names.Resolve($"node {leader} became leader instead")));
                }
            }
            else if (wish.RequestId != 0)
            {
                if (wish.IsDryRun)
                {
                    wish.RequestId = 0;
                }
                else
                {
                    Fail(wish, new OutcomeUnknownException("contact with the leader was lost"));
                }
            }
        }
    }

    /// <summary>Completes the changes that are now committed, and fails those whose entry is gone.</summary>
    public void Check(RaftNode raft)
    {
        for (var i = _wishes.Count - 1; i >= 0; i--)
        {
            var wish = _wishes[i];
            if (wish.Entry is not { } entry)
            {
                continue;
            }

            if (raft.IsRemoved && wish.Change is { Kind: MembershipChangeKind.Remove } change
                && change.Node == raft.Node)
            {
                Finish(wish, wish.Plan!); // Next set the plan.
            }
            else if (raft.CommitIndex < entry.Index || raft.CommittedMembership.IsJoint)
            {
                continue;
            }
            else if (raft.Contains(entry))
            {
                Finish(wish, wish.Plan! with { Refusal = null });
            }
            else
            {
                Fail(wish, entry.Index < raft.LogStart.Index
                    ? new OutcomeUnknownException("a snapshot replaced its log entry")
                    : new MemberChangeRefusedException("a leader change dropped it before it was committed."));
            }
        }
    }

    public void Expire(long tick)
    {
        for (var i = _wishes.Count - 1; i >= 0; i--)
        {
            var wish = _wishes[i];
            _hasGivenUp |= wish.RequestId != 0 && (wish.Task.IsCompleted || wish.DeadlineTick <= tick);
            if (wish.Task.IsCompleted)
            {
                _wishes.RemoveAt(i); // The caller has cancelled.
            }
            else if (wish.DeadlineTick <= tick)
            {
                Fail(wish, wish.RequestId != 0 || wish.Entry is not null || wish.HandedOverBy is not null
                    ? new OutcomeUnknownException("it timed out")
                    : wish.LastReason is { } reason ? new MemberChangeRefusedException(names.Resolve(reason))
                    : new NoLeaderException());
            }
        }
    }

    public void FailAll(string why)
    {
        while (_wishes.Count > 0)
        {
            var isUnder = _wishes[0].RequestId != 0 || _wishes[0].Entry is not null;
            Fail(_wishes[0], isUnder ? new OutcomeUnknownException(why) : new NodeStoppedException(why));
        }

        Answer();
    }

    /// <summary>Whether any results are waiting to be delivered to callers.</summary>
    public bool HasSettled => _settled.Count > 0;

    /// <summary>
    /// Delivers the results to the callers. Call it after publishing the status, so that the status reflects them.
    /// </summary>
    public void Answer()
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

    private void Finish(PendingAdmin wish, MemberChangePlan plan)
    {
        _wishes.Remove(wish);
        Settle(wish, plan, null);
    }

    private void Fail(PendingAdmin wish, Exception error)
    {
        _wishes.Remove(wish);
        Settle(wish, null, error);
    }

    private void Settle(PendingAdmin wish, MemberChangePlan? plan, Exception? error) =>
        _settled.Add(new Settlement(wish, plan, error));

    private sealed class Settlement(PendingAdmin wish, MemberChangePlan? plan, Exception? error) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            if (error is not null)
            {
                wish.TrySetException(error);
            }
            else if (plan is not null)
            {
                wish.TrySetResult(plan);
            }
        }
    }
}

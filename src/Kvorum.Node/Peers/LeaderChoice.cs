namespace Kvorum.Node;

/// <summary>Another voter that the leader could transfer leadership to.</summary>
/// <param name="Fitness">
/// The voter's recent measurements of how well it would perform as leader; null if it has not reported any recently.
/// For its scheduling delay and round-trip times, the second-worst recent sample is used.
/// </param>
/// <param name="IsCaughtUp">Whether the voter responds, may vote, and could take over without delay.</param>
/// <param name="AckTime">The microseconds that the voter takes to acknowledge an entry.</param>
internal sealed record TransferCandidate(ulong Node, Fitness? Fitness, bool IsCaughtUp, long AckTime)
{
    public int Priority => Fitness?.Priority ?? NodeOptions.LeaderPriorityDefault;
}

/// <param name="Own">
/// The leader's value of the quantity that <c>Reason</c> refers to: a priority, or a latency in microseconds.
/// </param>
/// <param name="Other">The successor's value of the same quantity.</param>
internal sealed record LeaderMove(ulong To, LeaderMoveReason Reason, long Own, long Other);

/// <summary>
/// Decides whether a leader should transfer leadership, and to which voter. The possible reasons, in the order checked,
/// are that the leader's disk is full or slow, that another voter has a higher priority, and that another voter would
/// commit faster. The caller passes in all times, in microseconds. DESIGN.md explains the rules.
/// </summary>
/// <param name="timeout">The election timeout, which is the unit of every wait.</param>
internal sealed class LeaderChoice(ulong self, long timeout, bool movesForLatency)
{
    /// <summary>
    /// A margin in microseconds. Another voter counts as a clearly faster leader only if this leader's commit latency
    /// exceeds 1.5 times that voter's latency plus this margin.
    /// </summary>
    private const long GainMin = 20_000;

    // These waiting times are in election timeouts.
    private const int Confirmation = 2;
    private const int DiskConfirmation = 3;
    private const int SteadyMin = 3;
    private const int TenureMin = 5;
    private const int Probation = 10;
    private const int Recovery = 10;
    private const int PauseMin = 10;
    private const int Forgiveness = 60;
    private const int WaitMax = 600;

    private readonly SortedDictionary<ulong, Health> _health = [];
    private readonly (long Until, long Length)[] _pauses = new (long, long)[4];
    private long? _transferredAt;
    private long _decidedAt;
    private long _slowDiskFor;
    private long _outdoneFor;
    private long _outdoneAt;
    private long _heldUntil;

    /// <summary>Resets the per-term state when this node becomes leader.</summary>
    public void Begin(long now, bool isByTransfer)
    {
        _transferredAt = isByTransfer ? now : null;
        _decidedAt = now;
        _slowDiskFor = 0;
        _outdoneFor = 0;
        _heldUntil = 0;
    }

    /// <summary>
    /// Tracks the health of the other voters, even while this node is not the leader. A voter must have been healthy
    /// for some time before leadership is moved to it because of its priority or latency. The required time doubles
    /// whenever that voter becomes unhealthy again.
    /// </summary>
    public void Observe(long now, IReadOnlyList<TransferCandidate> voters)
    {
        ulong[] gone = [.. _health.Keys.Where(node => voters.All(voter => voter.Node != node))];
        Array.ForEach(gone, node => _health.Remove(node));
        foreach (var voter in voters)
        {
            var health = _health.GetValueOrDefault(voter.Node, new Health(null, SteadyMin * timeout));
            _health[voter.Node] = (voter.Fitness is { IsDiskWell: true }, health.Since) switch
            {
                (true, null) => health with { Since = now },
                (false, { } since) => new Health(null, Longer(health.Wait, now - since - health.Wait, SteadyMin)),
                _ => health,
            };
        }
    }

    /// <summary>Ranks a voter as the target of a requested transfer. A higher rank is better.</summary>
    public int RankOf(TransferCandidate voter, Fitness own, IReadOnlyList<TransferCandidate> voters) =>
        !voter.IsCaughtUp || voter.Fitness is { IsDiskWell: false } ? 0
        : 1 + (2 * voter.Priority)
            + (voters.Any(other => IsClearlyFaster(CostOf(other, own, voters), CostOf(voter, own, voters))) ? 0 : 1);

    /// <param name="own">
    /// The leader's own measurements. The best recent samples are used, so that noise does not cause a transfer.
    /// </param>
    /// <param name="isBusy">
    /// Whether the leader's load could explain its latency. A transfer would not help then, because the load would move
    /// to the successor.
    /// </param>
    /// <returns>The transfer to start, or null to remain leader.</returns>
    public LeaderMove? Decide(long now, Fitness own, bool isBusy, IReadOnlyList<TransferCandidate> voters)
    {
        // Limit the elapsed time. If the process was paused, the current measurements must not count for the whole
        // pause.
        var elapsed = Math.Min(now - _decidedAt, timeout);
        _decidedAt = now;
        TransferCandidate[] ready =
            [.. voters.Where(voter => voter is { IsCaughtUp: true, Fitness: not { IsDiskFull: true } })];
        var move = ForDisk(elapsed, own, ready, voters) ?? ForPriority(now, own, ready, voters)
            ?? ForLatency(now, elapsed, own, isBusy, ready, voters);
        if (move is null || now < _pauses[(int)move.Reason].Until)
        {
            return null;
        }

        // Pause before the next leadership transfer. Double the pause if a transfer is needed for the same reason
        // again, because the previous transfer then failed or did not last. A slow disk is too urgent for a longer
        // pause, and always gets the minimum.
        var (until, length) = _pauses[(int)move.Reason];
        length = move.Reason is LeaderMoveReason.SlowDisk ? PauseMin * timeout
            : Longer(length, now - until, move.Reason is LeaderMoveReason.Priority ? Confirmation : PauseMin);
        _pauses[(int)move.Reason] = (now + length, length);
        return move;
    }

    private LeaderMove? ForDisk(
        long elapsed, Fitness own, TransferCandidate[] ready, IReadOnlyList<TransferCandidate> voters)
    {
        var better = ready.Where(voter => own.IsDiskFull || (own.IsDiskSlow && 2 * voter.AckTime <= own.Sync));
        var reason = own.IsDiskFull ? LeaderMoveReason.FullDisk : LeaderMoveReason.SlowDisk;
        var best = better.MaxBy(voter => (RankOf(voter, own, voters), -voter.AckTime));

        // Every disk stalls occasionally. So count time up while another voter's disk is clearly faster and down
        // otherwise, and transfer leadership only when the count reaches its limit.
        _slowDiskFor = Math.Clamp(_slowDiskFor + (best is null ? -elapsed : elapsed), 0, DiskConfirmation * timeout);
        return best is not null && (own.IsDiskFull || _slowDiskFor == DiskConfirmation * timeout)
            ? new LeaderMove(best.Node, reason, own.Sync, best.AckTime)
            : null;
    }

    private LeaderMove? ForPriority(
        long now, Fitness own, TransferCandidate[] ready, IReadOnlyList<TransferCandidate> voters)
    {
        // Do not move leadership again soon after a transfer. Whoever requested that transfer should see its result,
        // and a former leader that is shutting down needs time to exit.
        if (now - _transferredAt < TenureMin * timeout)
        {
            return null;
        }

        var higher = ready.Where(voter => voter.Priority > own.Priority && CostOf(voter, own, voters) is not null
            && (own.Priority == 0 ? voter.Fitness is { IsDiskWell: true } : IsSteady(now, voter)));
        return higher.MaxBy(voter => RankOf(voter, own, voters)) is { } best
            ? new LeaderMove(best.Node, LeaderMoveReason.Priority, own.Priority, best.Priority)
            : null;
    }

    private LeaderMove? ForLatency(
        long now, long elapsed, Fitness own, bool isBusy, TransferCandidate[] ready,
        IReadOnlyList<TransferCandidate> voters)
    {
        // Both ends measure each link's round trip. Use the lower value, in case one node's clock runs too fast.
        (ulong, long)[] trips =
        [
            .. own.RoundTrips.Select(trip => (trip.Node, Math.Min(
                trip.Time, voters.FirstOrDefault(voter => voter.Node == trip.Node)?.Fitness?.RoundTripTo(self) ?? 0))),
        ];
        var cost = CostOf(self, own with { RoundTrips = trips }, own, voters);
        var best = ready.Where(voter => movesForLatency && voter.Priority == own.Priority && IsSteady(now, voter))
            .Select(voter => (voter.Node, Cost: CostOf(voter, own, voters)))
            .Where(voter => IsClearlyFaster(voter.Cost, cost)).OrderBy(voter => voter.Cost).FirstOrDefault();
        if (best.Cost is not { } bestCost)
        {
            _outdoneFor = 0;
            _heldUntil = now - _outdoneAt < Recovery * timeout ? _heldUntil : 0;
            return null;
        }

        // If this leader is slower than another voter right after a leadership transfer, postpone the next transfer.
        // Either an operator chose this leader, or the load of being leader is what makes it slow.
        if (now - _transferredAt < Probation * timeout)
        {
            _heldUntil = now + (WaitMax * timeout);
        }

        // Add up the time during which another voter would have been a faster leader. While this leader is busy,
        // subtract a quarter of the elapsed time instead, so that a leader that is nearly always busy is not replaced.
        _outdoneAt = now;
        _outdoneFor = Math.Clamp(_outdoneFor + (isBusy ? -elapsed / 4 : elapsed), 0, (Confirmation + 1) * timeout);
        return !isBusy && _outdoneFor > Confirmation * timeout && now >= _heldUntil
            ? new LeaderMove(best.Node, LeaderMoveReason.Latency, cost ?? 0, bestCost)
            : null;
    }

    private bool IsSteady(long now, TransferCandidate voter) => voter.Fitness is { IsDiskWell: true, IsBehind: false }
        && _health.TryGetValue(voter.Node, out var health) && now - health.Since >= health.Wait;

    /// <summary>Doubles the previous wait, or resets it to the minimum after a long stable period.</summary>
    private long Longer(long wait, long calm, int timeoutsMin) => Math.Clamp(
        calm >= wait + (Forgiveness * timeout) ? 0 : 2 * wait, timeoutsMin * timeout, WaitMax * timeout);

    private static bool IsClearlyFaster(long? cost, long? than) => cost + (cost / 2) + GainMin < than;

    private long? CostOf(TransferCandidate voter, Fitness own, IReadOnlyList<TransferCandidate> voters) =>
        voter.Fitness is { } fitness ? CostOf(voter.Node, fitness, own, voters) : null;

    /// <summary>
    /// Estimates the commit latency with the given node as leader; null if it cannot reach a majority.
    /// </summary>
    private long? CostOf(ulong node, Fitness fitness, Fitness own, IReadOnlyList<TransferCandidate> voters)
    {
        List<long> durable = [fitness.Sync];
        foreach (var (peer, time) in fitness.RoundTrips)
        {
            var voter = voters.FirstOrDefault(voter => voter.Node == peer);
            if (peer != node && (voter is not null || peer == self))
            {
                var follower = voter is null ? own : voter.Fitness;
                durable.Add(time + (follower?.Stall + follower?.Sync ?? 0));
            }
        }

        durable.Sort();
        var majority = ((voters.Count + 1) / 2) + 1;
        return durable.Count >= majority ? fitness.Stall + durable[majority - 1] : null;
    }

    /// <param name="Since">When the voter became healthy; null while it is unhealthy.</param>
    private readonly record struct Health(long? Since, long Wait);
}

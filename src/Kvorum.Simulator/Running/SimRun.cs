namespace Kvorum.Simulator;

/// <summary>
/// Executes one plan: builds the nodes, clients and checkers, runs the phases in order, and returns the result.
/// </summary>
internal sealed partial class SimRun
{
    private readonly SimPlan _plan;
    private readonly SimSettings _settings;
    private readonly SimWorld _world;
    private readonly SimNetwork _network;
    private readonly SimNode[] _nodes;
    private readonly SimClient[] _clients;
    private readonly SimHistory _history;
    private readonly FaultDriver _faults;
    private readonly List<WorldObserver> _observers;
    private readonly RandomSequence _rng;
    private readonly CoverageCounters _coverage;
    private readonly SimRoster _roster;
    private readonly EffectLedger _ledger;
    private readonly LeaseLedger _leases;
    private readonly SimWatcher[] _watchers;
    private readonly long _end;
    private int[] _known = [];
    private Violation? _violation;
    private bool _isSafeHalt;
    private bool _isCut;

    public SimRun(
        SimPlan plan, IReadOnlyList<WorldObserver> observers, Action<string>? trace, long end = long.MaxValue)
    {
        _plan = plan;
        _end = end;
        _settings = plan.Settings;
        _world = new SimWorld(plan.Seed, trace);
        _rng = new RandomSequence(_world.Rng, RandomStreamId.Phase, 0);
        _coverage = new CoverageCounters(_settings);
        _roster = new SimRoster(_settings);
        var faultBudget = new FaultBudget(_roster);
        _ledger = new EffectLedger();
        _leases = new LeaseLedger(plan, _coverage);
        var changes = new ChangeLedger(_leases, _coverage);
        var asksMore = Asks(plan, kind => kind > StepKind.CompareValue);
        var upgrades = new UpgradeInvariants(_settings, _roster, _coverage);
        var auth = _settings.AuthChangesPerMinute > 0 ? new AuthInvariants(_roster, _coverage) : null;
        var restarts = new RestartInvariants(_roster, _coverage);
        _observers =
        [
            _coverage, new InvariantChecker(_settings), _roster, faultBudget, _ledger, new LearnerPromotion(_settings),
            upgrades, restarts, .. auth is null ? observers : [auth, .. observers],
        ];
        if (_settings.Watchers > 0 || asksMore)
        {
            _observers.Add(changes);
        }

        AddSpaceRules();

        // Do not check lease expiry deadlines if a disk may fill up, because a leader without space cannot propose
        // expiries.
        if (Asks(plan, kind => kind is StepKind.Grant)
            && plan.Faults.All(fault => fault.Kind is not (FaultKind.DiskFull or FaultKind.NoSpace)))
        {
            _observers.Add(new LeaseExpiryInvariant(_settings));
        }

        var around = new SimEnvironment(_world, _settings, _observers, Violate, NodeSlotsOf(plan));
        _network = around.Network;
        _nodes = around.Nodes;
        upgrades.Nodes = _nodes;
        restarts.Nodes = _nodes;
        auth?.Nodes = _nodes;
        _history = new SimHistory(_observers, _ledger, Violate)
        {
            Rules = asksMore ? new ResponseInvariants(changes, _leases, _coverage) : null,
        };
        _clients =
        [
            .. Enumerable.Range(1, _settings.Clients)
                .Select(client => new SimClient(_world, _network, _settings, _history, _nodes, client)),
        ];
        _watchers =
        [
            .. Enumerable.Range(1, _settings.Watchers)
                .Select(watcher => new SimWatcher(_world, _network, _nodes, changes, _coverage, Violate, watcher)),
        ];
        _faults = new FaultDriver(_world, _settings, _network, _nodes, _observers, faultBudget, _roster, _coverage);
    }

    /// <summary>The time that healthy nodes are given to elect a leader and become stable.</summary>
    private long SettleTime =>
        10L * _settings.ElectionTicks * _settings.TickMicroseconds + 100L * _settings.DelayMean
        + 100L * _settings.SyncMean + 10_000_000;

    public SimResult Run()
    {
        foreach (var node in _nodes)
        {
            node.Start();
        }

        Begin(SimPhase.Safety);
        _faults.AddLearners(_settings.Voters, _settings.Learners);
        foreach (var operation in _plan.Operations)
        {
            _clients[(operation.Client - 1) % _clients.Length].Plan(operation);
        }

        _faults.Plan(_plan.Faults);
        if (_settings.AuthChangesPerMinute > 0)
        {
            new SimAdministrator(_world, _plan, _nodes).ScheduleNext();
        }

        ScheduleQuotaChanges();
        RunUntil(_settings.SafetyPhase, LetClientsKnowAll);
        LetOperatorsFinish();
        if (_faults.HasLost)
        {
            AfterLoss();
        }
        else
        {
            Liveness();
        }

        if (!_isSafeHalt)
        {
            Convergence();
            SettleLeader();
            FullRestart();
            EndLeases();
            CheckSpace();
            CheckWatchers();
            Begin(SimPhase.Ended);
        }

        return Result();
    }

    /// <summary>
    /// Runs after the simulation has destroyed more data than the cluster can tolerate. It heals all other faults, and
    /// checks the outcome. If a majority is still intact, the cluster must continue normally. Otherwise it must halt
    /// and report the reason, even after all nodes have restarted.
    /// </summary>
    private void AfterLoss()
    {
        _faults.HealAll();
        RunUntil(_world.Now + SettleTime, () => false);
        if (SafeHalt.HasIntactMajority(_nodes))
        {
            return;
        }

        CheckHalt("after the loss");
        foreach (var node in _nodes)
        {
            node.Crash((CrashKeeps)_settings.CrashKeeps);
        }

        foreach (var node in _nodes)
        {
            node.Start();
        }

        RunUntil(_world.Now + SettleTime, () => false);
        CheckHalt("after the loss and a restart of all nodes");
        _isSafeHalt = true;
        _world.TraceText($"safe halt: {SafeHalt.Describe(_nodes)}");
    }

    private void CheckHalt(string when)
    {
        if (_violation is null && SafeHalt.Check(_nodes) is { } wrong)
        {
            Violate("H1", $"{wrong} This is {when}.");
        }
    }

    private static bool Asks(SimPlan plan, Func<StepKind, bool> isAsked) =>
        plan.Operations.Any(operation => operation.Steps.Any(step => isAsked(step.Kind)));

    /// <summary>
    /// Returns the maximum number of nodes in the run: the initial nodes plus those that the plan may add.
    /// </summary>
    private static int NodeSlotsOf(SimPlan plan) => Math.Min(
        SimSettings.NodeSlotsMax,
        plan.Settings.Voters + plan.Settings.Learners
        + plan.Faults.Count(fault => fault.Kind is FaultKind.AddMember or FaultKind.ReplaceMember));

    /// <summary>
    /// Gives the simulated clients the addresses of all nodes in use, including joining and removed nodes. It is used
    /// as a phase's stop condition, and always returns false so that the phase continues.
    /// </summary>
    private bool LetClientsKnowAll()
    {
        var slots = _nodes.Where(node => node.IsInUse).Select(node => node.NodeSlot).ToArray();
        if (!_known.SequenceEqual(slots))
        {
            _known = slots;
            foreach (var client in _clients)
            {
                client.Use(slots);
            }

            foreach (var watcher in _watchers)
            {
                watcher.Use(slots);
            }
        }

        return false;
    }

    /// <summary>
    /// Waits for the simulated operators' pending membership changes to finish. Call it before choosing the majority of
    /// nodes whose faults will be healed.
    /// </summary>
    private void LetOperatorsFinish()
    {
        const long Patience = 10_000_000;
        _faults.IsMembershipOver = true;
        if (_faults.IsOperatorWaiting)
        {
            RunUntil(_world.Now + Patience, () => !_faults.IsOperatorWaiting);
        }
    }

    private void Begin(SimPhase phase)
    {
        if (_violation is not null)
        {
            return;
        }

        _world.Trace(TraceKind.Phase, 0, (ulong)phase);
        foreach (var observer in _observers)
        {
            observer.PhaseBegan(phase);
        }
    }

    /// <summary>
    /// Runs the liveness phase: removes the faults from a majority of the nodes only, and checks that this majority
    /// serves every request in time.
    /// </summary>
    private void Liveness()
    {
        Begin(SimPhase.Liveness);
        var quorum = _faults.HealQuorum(_rng);
        foreach (var client in _clients)
        {
            client.Use(quorum);
        }

        // Allow time for an election and for requests in flight. After that, every request must get a response.
        RunUntil(_world.Now + SettleTime, () => false);
        quorum = [.. quorum.Where(place => _roster.IsVoter(_nodes[place - 1]))];
        foreach (var client in _clients)
        {
            client.Use(quorum);
            client.MustSucceed = true;
        }

        var limit = _settings.LivenessPhase;
        PlanProbes(_world.Now, quorum.Count);
        RunUntil(_world.Now + limit, AreClientsIdle);
        CheckResponses("a healthy majority");
    }

    /// <summary>Runs the convergence phase: heals all nodes, whose replicas must then reach the same state.</summary>
    private void Convergence()
    {
        Begin(SimPhase.Convergence);
        _faults.HealAll();
        RunUntil(_world.Now + SettleTime + _settings.ConvergencePhase, AreReplicasEqual);
        CheckEqual("after everything was healed");
        CheckAddresses();
    }

    /// <summary>
    /// Checks that a voter with the highest leader priority becomes and remains the leader (property V6). If the run
    /// has a member with slow links or a slow process, that member is slowed down again during the check. The member
    /// with the lowest latency may then differ from the member with the highest priority.
    /// </summary>
    private void SettleLeader()
    {
        if (_violation is null && _settings is not { LeaderPriorities: 0, SlowMember: 0 })
        {
            var settling = new LeaderSettling(_settings, _nodes, _roster, _world.Now);
            var slow = Array.Find(_nodes, node => node.NodeSlot == _settings.SlowMember && _settings.SlowPart != 0);
            slow?.Speed.IsSlowMember = true;
            RunUntil(settling.Deadline, () => settling.Follow(_world.Now));
            slow?.Speed.IsSlowMember = false;
            if (settling.Problem(_world.Now) is { } problem)
            {
                Violate("V6", $"{problem}: {States()}.");
            }
        }
    }

    /// <summary>
    /// Cuts the power to all nodes at once, restarts them, and checks that acknowledged writes survived.
    /// </summary>
    private void FullRestart()
    {
        if (_violation is not null || _isCut)
        {
            return;
        }

        Begin(SimPhase.Restart);
        foreach (var node in _nodes)
        {
            node.Crash((CrashKeeps)_settings.CrashKeeps);
        }

        foreach (var node in _nodes)
        {
            node.Start();
        }

        RunUntil(_world.Now + SettleTime + _settings.ConvergencePhase, AreReplicasEqual);
        CheckEqual("after all nodes lost power");
        ReadEverything();
        RunUntil(_world.Now + _settings.LivenessPhase, AreClientsIdle);
        CheckResponses("after all nodes lost power");
        ReadOnEveryMember();
    }

    /// <summary>
    /// Checks that each member serves linearizable reads (V4), by reading from one member at a time. Normal clients
    /// fail over to another member, which would hide a member that cannot serve reads.
    /// </summary>
    private void ReadOnEveryMember()
    {
        var client = _clients[0];
        client.MustSucceed = true;
        foreach (var node in _nodes.Where(node => node.IsRunning && _roster.IsMember(node)))
        {
            if (_violation is not null || _isCut)
            {
                return;
            }

            client.Use([node.NodeSlot]);
            client.Arrive(new PlannedOperation(
                -900 - node.NodeSlot, 1, _world.Now, [new Step(StepKind.Read, "probe1", null, null)], false, false));
            RunUntil(_world.Now + _settings.LivenessPhase, AreClientsIdle);
            if (!_roster.IsMember(node))
            {
                // A member replacement that was still in progress removed this node during the read. Wait for the read
                // to time out.
                RunUntil(_world.Now + SettleTime, AreClientsIdle);
                client.Failed = null;
            }
            else if (client.Failed is not null || !client.IsIdle)
            {
                Violate("V4", $"Node {node.NodeSlot} serves no linearizable read in a healthy cluster: {States()}.");
            }
        }
    }

    /// <summary>Checks that every lease expires now that no client renews it.</summary>
    private void EndLeases()
    {
        if (_violation is not null || _isCut || _leases.IsEmpty)
        {
            return;
        }

        // Wait up to four times the longest TTL, because the restart has reset the lease timers and clocks may run
        // slow.
        RunUntil(_world.Now + (4 * _leases.LongestLife) + SettleTime, () => _leases.IsEmpty && AreReplicasEqual());
        if (!_leases.IsEmpty)
        {
            Violate("L1", "A lease has not expired, although it is not renewed and all faults are healed.");
        }

        CheckEqual("after all leases ended");
    }

    /// <summary>Checks that every watcher eventually receives all of its events.</summary>
    private void CheckWatchers()
    {
        if (_violation is not null || _isCut)
        {
            return;
        }

        int[] members =
            [.. _nodes.Where(node => node.IsRunning && _roster.IsMember(node)).Select(node => node.NodeSlot)];
        foreach (var watcher in _watchers)
        {
            watcher.Use(members);
            watcher.CalmDown();
        }

        RunUntil(_world.Now + SettleTime, () => Array.TrueForAll(_watchers, watcher => watcher.HasAll));
        if (_violation is null && Array.Find(_watchers, watcher => !watcher.HasAll) is { } behind)
        {
            Violate("W7", $"{behind} missed events, although all faults are healed.");
        }
    }

    private void RunUntil(long time, Func<bool> isDone)
    {
        var nextCheck = _world.Now;
        while (_violation is null && !_isCut && _world.NextAt <= time)
        {
            if (_world.NextAt > _end)
            {
                _isCut = true;
                return;
            }

            _world.RunNext();
            if (_world.Now >= nextCheck)
            {
                const long CheckEvery = 50_000;
                nextCheck = _world.Now + CheckEvery;
                if (isDone())
                {
                    return;
                }
            }
        }

        _world.SkipTo(Math.Min(time, _world.NextAt));
    }

    private bool AreClientsIdle()
    {
        foreach (var client in _clients)
        {
            if (!client.IsIdle)
            {
                return false;
            }
        }

        return true;
    }

    private bool AreReplicasEqual()
    {
        if (!AreClientsIdle())
        {
            return false;
        }

        SimProcess? first = null;
        foreach (var node in _nodes.Where(_roster.IsMember))
        {
            if (node.Process is not { } process)
            {
                if (node.Refusal is null)
                {
                    return false;
                }

                continue;
            }

            first ??= process;
            if (process.State != first.State || process.Raft?.CommitIndex != first.State.Index
                || process.Raft.LastEntry.Index != first.State.Index)
            {
                return false;
            }
        }

        return first?.Raft?.Leader is not null && !_roster.Committed.IsJoint;
    }

    private void CheckResponses(string when)
    {
        foreach (var client in _clients)
        {
            if (client.Failed is { } failed)
            {
                Violate(
                    "V1", $"Operation {failed.Number} was not answered ({failed.Outcome}) by {when}: {States()}.");
            }
            else if (!client.IsIdle)
            {
                Violate("V1", $"A client is still waiting: {when} did not respond in time.");
            }
        }
    }

    private void CheckEqual(string when)
    {
        if (_violation is not null || AreReplicasEqual())
        {
            return;
        }

        Violate("V1", $"The replicas are not equal {when}: {States()}.");
    }

    /// <summary>
    /// Checks that every member, even one that was down, knows the current address of each peer (V3).
    /// </summary>
    private void CheckAddresses()
    {
        var members = _nodes.Where(_roster.IsMember).ToArray();
        bool IsMissed(SimNode other, SimTransport transport) =>
            other.Process?.Transport != transport && !other.IsAt(transport.AddressOf(other.NodeSlot));

        foreach (var node in members)
        {
            if (node.Process is { IsOpen: true, Transport: { } transport }
                && Array.Find(members, other => IsMissed(other, transport)) is { } moved)
            {
                Violate(
                    "V3",
                    $"Node {node.NodeSlot} has a stale address for node {moved.NodeSlot}, "
                    + $"'{transport.AddressOf(moved.NodeSlot)}': the membership lists "
                    + $"'{string.Join("', '", _roster.AddressesOf(moved))}'.");
            }
        }
    }

    private string States()
    {
        var states = _nodes.Where(_roster.IsMember).Select(node => node.Process is { Raft: { } raft } process
            ? $"{node.NodeSlot}: {raft.Role}{(raft.MayVote ? "" : " without a vote")} term {raft.Term} "
                + $"last {raft.LastEntry} applied {process.State.Index} hash {process.State.Hash:x} "
                + $"members {raft.Membership}"
            : $"{node.NodeSlot}: {node.Refusal ?? "down"}");
        return $"{string.Join("; ", states)}; members {_roster.Committed}";
    }

    /// <summary>
    /// Plans at least one write and one read per client, so that the liveness phase has requests to serve.
    /// </summary>
    private void PlanProbes(long at, int count)
    {
        for (var i = 0; i < Math.Max(count, _clients.Length); i++)
        {
            var client = i % _clients.Length + 1;
            var number = -1 - i;
            _clients[client - 1].Plan(new PlannedOperation(
                number, client, at, [new Step(StepKind.Write, $"probe{client}", $"p{i}", null)], false, true));
            _clients[client - 1].Plan(new PlannedOperation(
                number, client, at, [new Step(StepKind.Read, $"probe{client}", null, null)], false, false));
        }
    }

    /// <summary>
    /// Schedules a read of every key, so that the history checkers see the final state. All the reads are scheduled for
    /// the same time, and a simulated client drops requests that do not fit in its queue. If there are many keys, the
    /// last ones are therefore not read.
    /// </summary>
    private void ReadEverything()
    {
        var keys = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var operation in _plan.Operations)
        {
            foreach (var step in operation.Steps.Where(step => step.Kind <= StepKind.CompareValue))
            {
                keys.Add(step.Key);
            }
        }

        var place = 0;
        foreach (var key in keys)
        {
            var client = place++ % _clients.Length + 1;
            _clients[client - 1].Plan(new PlannedOperation(
                -1000 - place, client, _world.Now, [new Step(StepKind.Read, key, null, null)], false, false));
        }

        foreach (var client in _clients)
        {
            client.Use(
                [.. _nodes.Where(node => node.IsRunning && _roster.IsMember(node)).Select(node => node.NodeSlot)]);
        }
    }

    private void Violate(string rule, string explanation)
    {
        if (_violation is null && !_isCut)
        {
            _violation = new Violation(rule, explanation, _world.Now);
            _world.TraceText($"VIOLATION of {rule}: {explanation}");
        }
    }

    private SimResult Result()
    {
        foreach (var client in _clients)
        {
            client.Stop();
        }

        var history = _history.Operations;
        var verdicts = new List<Verdict>();
        if (_violation is null && !_isCut)
        {
            history = CheckableHistory.WithEnds(_ledger.Settle(history), _leases.Ends);
        }

        if (_violation is null && !_isCut)
        {
            var judged = CheckableHistory.Of(history);
            foreach (var checker in HistoryCheckers.All)
            {
                var verdict = checker.Check(judged);
                verdicts.Add(verdict);
                if (verdict.Kind is not VerdictKind.Valid)
                {
                    Violate(verdict.Checker, $"{verdict.Anomaly}: {verdict.Explanation}");
                }
            }
        }

        return new SimResult
        {
            Plan = _plan,
            Violation = _violation,
            TraceHash = _world.TraceHash,
            History = history,
            Verdicts = verdicts,
            SimulatedTime = _world.Now,
            Events = _world.Events,
            Injected = _world.Injected.ToDictionary(),
            CoverageCounts = _coverage.ToDictionary(),
            IsSafeHalt = _isSafeHalt && _violation is null && !_isCut,
        };
    }
}

namespace Kvorum.Simulator;

/// <summary>Injects the planned faults, restarts stopped nodes, and heals the cluster for the later phases.</summary>
internal sealed class FaultDriver
{
    private const long SuperviseEvery = 250_000;

    private readonly SimWorld _world;
    private readonly SimNetwork _network;
    private readonly SimNode[] _nodes;
    private readonly IReadOnlyList<WorldObserver> _observers;
    private readonly FaultBudget _faultBudget;
    private readonly SimRoster _roster;
    private readonly BootstrapContacts _meetings;
    private readonly NetworkFaults _networkFaults;
    private readonly ProcessFaults _processFaults;
    private readonly DiskFaults _diskFaults;
    private readonly MemberFaults _memberFaults;
    private readonly LossFaults _losses;
    private readonly bool _isBeyondTolerance;
    private readonly LeaderFaults _leaderFaults;
    private readonly UpgradeFaults _upgrades;

    public FaultDriver(
        SimWorld world, SimSettings settings, SimNetwork network, SimNode[] nodes,
        IReadOnlyList<WorldObserver> observers, FaultBudget faultBudget, SimRoster roster, CoverageCounters coverage)
    {
        _world = world;
        _network = network;
        _nodes = nodes;
        _observers = observers;
        _faultBudget = faultBudget;
        _roster = roster;
        _meetings = new BootstrapContacts(network, nodes, faultBudget, settings.Voters);
        _networkFaults = new NetworkFaults(world, network);
        _processFaults = new ProcessFaults(world, settings, nodes, this);
        _diskFaults = new DiskFaults(world, nodes, this);
        _memberFaults = new MemberFaults(world, nodes, network, roster, this, coverage);
        _leaderFaults = new LeaderFaults(world, nodes, network, this);
        _upgrades = new UpgradeFaults(world, nodes, this);
        _losses = new LossFaults(world, nodes, observers);
        _isBeyondTolerance = settings.IsBeyondTolerance;
    }

    /// <summary>Whether fault injection has ended.</summary>
    public bool IsOver { get; private set; }

    /// <summary>
    /// Whether more data was destroyed than the cluster tolerates. The cluster may then halt, provided that it reports
    /// the reason.
    /// </summary>
    public bool HasLost => _losses.HasTriggered;

    /// <summary>Whether an operator has requested a change of the voters.</summary>
    public bool HaveVotersChanged => _memberFaults.HasChanged;

    /// <summary>Whether operators have stopped requesting membership changes.</summary>
    public bool IsMembershipOver { get; set; }

    /// <summary>Whether a membership request is still waiting for its response.</summary>
    public bool IsOperatorWaiting => _memberFaults.IsWaiting;

    /// <summary>The leader of the newest term.</summary>
    public SimNode? Leader() => _leaderFaults.Leader();

    public void AddLearners(int voters, int learners) => _memberFaults.AddLearners(voters, learners);

    public void HandOver(SimProcess process, Action then) => _memberFaults.HandOver(process, then);

    public void Plan(IReadOnlyList<Fault> faults)
    {
        foreach (var fault in faults)
        {
            _world.At(fault.At, () => Inject(fault));
        }

        _world.At(_world.Now + SuperviseEvery, Supervise);
    }

    /// <summary>
    /// Schedules a later step of a fault, such as its end. The step is skipped if fault injection is over by then.
    /// </summary>
    public void After(long duration, Action end) => _world.At(_world.Now + duration, () =>
    {
        if (!IsOver)
        {
            end();
        }
    });

    /// <summary>Whether the cluster can currently tolerate this node losing durable data.</summary>
    public bool MayLoseData(SimNode node) =>
        _memberFaults.IsQuiet && _faultBudget.MayLoseData(node, _nodes) && !_meetings.NeedsToBegin(node);

    /// <summary>
    /// Whether the node's process may be stopped now. If the node's disk has undetected damage, a restart may lose
    /// data, so the process may be stopped only while the cluster can tolerate that loss.
    /// </summary>
    public bool MayEnd(SimNode node) => !node.HasLatentDamage || MayLoseData(node);

    /// <summary>
    /// Heals a random majority. The other nodes may stay down, slow, or cut off in one or both directions.
    /// </summary>
    /// <returns>The node numbers of the majority.</returns>
    public IReadOnlyList<int> HealQuorum(RandomSequence rng)
    {
        IsOver = true;
        var quorum = LiveQuorum.Draw(_nodes, _roster, _meetings, _memberFaults.MayStillChange, rng);
        HealLinksAndDisks();
        foreach (var node in _nodes.Where(node => node.IsInUse))
        {
            if (quorum.Contains(node.NodeSlot))
            {
                Repair(node);
            }
            else if (_roster.Counts(node) && !_roster.IsVoter(node))
            {
                HealOrCutOff(node, quorum, rng);
            }
            else
            {
                LeaveBroken(node, quorum, rng);
            }
        }

        return quorum;
    }

    /// <summary>Ends fault injection, and heals all links and nodes as far as possible.</summary>
    public void HealAll()
    {
        IsOver = true;
        HealLinksAndDisks();
        foreach (var node in _nodes)
        {
            Repair(node);
        }
    }

    private void HealLinksAndDisks()
    {
        _upgrades.Heal();
        _network.HealAll();
        _memberFaults.SettleAddresses();
        _network.HasNoise = false;
        foreach (var node in _nodes)
        {
            node.Speed.IsSlowMember = false;
            node.Disk.Quota = long.MaxValue;
            node.Disk.SyncFailsUntil = 0;
            node.Disk.SyncFailures = 0;
            node.Disk.NoSpace = null;
            node.Disk.ReadFailsUntil = 0;
            node.Disk.NextLogWrite = WriteFate.Stored;
        }
    }

    private static void Repair(SimNode node)
    {
        node.Disarm();
        node.PausedUntil = 0;
        node.DownUntil = 0;
        node.Speed.SyncExtra = 0;
        node.Speed.HasSlowSyncs = false;
        node.Start();
    }

    /// <summary>
    /// Either heals or fully isolates a learner that awaits promotion. If the learner were left partly working, it
    /// could be promoted, and the quorum would then include a faulty voter.
    /// </summary>
    private void HealOrCutOff(SimNode node, List<int> quorum, RandomSequence rng)
    {
        if (!node.IsDamaged && rng.Below(2) == 0
            && _roster.Committed.Find(new Raft.NodeId((ulong)node.NodeSlot)) is { Replaces: null })
        {
            Repair(node);
            return;
        }

        node.Disarm();
        node.PausedUntil = 0;
        foreach (var slot in quorum)
        {
            _network.Block(node.NodeSlot, slot, isBlocked: true);
            _network.Block(slot, node.NodeSlot, isBlocked: true);
        }

        NotifyLeftBroken(node, quorum, isMute: true, isDeaf: true);
    }

    private void NotifyLeftBroken(SimNode node, List<int> quorum, bool isMute, bool isDeaf)
    {
        foreach (var observer in _observers)
        {
            observer.LeftBroken(node.NodeSlot, quorum, isMute, isDeaf);
        }
    }

    private void LeaveBroken(SimNode node, List<int> quorum, RandomSequence rng)
    {
        node.Disarm();
        node.PausedUntil = 0;
        var how = rng.Below(5);
        if (how == 0 && MayEnd(node))
        {
            node.Crash(null);
        }

        if (!node.IsRunning)
        {
            if (rng.Below(2) == 0)
            {
                node.DownUntil = long.MaxValue;
            }
        }

        foreach (var slot in quorum)
        {
            if (how is 1 or 2)
            {
                _network.Block(node.NodeSlot, slot, isBlocked: true);
            }

            if (how is 1 or 3)
            {
                _network.Block(slot, node.NodeSlot, isBlocked: true);
            }
        }

        NotifyLeftBroken(node, quorum, isMute: how is 1 or 2, isDeaf: how is 1 or 3);
        if (how == 4)
        {
            node.Speed.SyncExtra = 200_000;
        }
    }

    /// <summary>Periodically restarts nodes whose planned downtime is over, as a service manager would.</summary>
    private void Supervise()
    {
        if (IsOver)
        {
            _upgrades.Heal();
        }

        foreach (var node in _nodes)
        {
            if (!node.IsRunning && node.DownUntil <= _world.Now && node.Refusal is null)
            {
                node.Start();
            }
        }

        _memberFaults.Tend();
        _world.At(_world.Now + SuperviseEvery, Supervise);
    }

    private void Inject(Fault fault)
    {
        if (IsOver || !HasNodes(fault) || !IsOfThisRun(fault.Kind))
        {
            return;
        }

        fault = Aim(fault);
        var losesNewest = DiskFaults.IsTailLostUnseen(fault.Kind) || fault.Kind is FaultKind.StaleWrite;
        if (losesNewest && _memberFaults.HasChanged)
        {
            // Skip the fault, because it can remove the last log entries without the node detecting it, and those
            // entries might include a membership change.
            return;
        }

        if (fault.Kind is >= FaultKind.BitRot and <= FaultKind.StaleWrite && !MayLoseData(_nodes[fault.Nodes[0] - 1]))
        {
            const long TryAgain = 500_000;
            _world.At(_world.Now + TryAgain, () => Inject(fault));
            return;
        }

        _world.Trace(TraceKind.Fault, 0, (ulong)fault.Kind, (ulong)fault.Number);
        _world.TraceText(
            $"fault {fault.Number}: {fault.Kind} nodes {string.Join(',', fault.Nodes)} for {fault.Duration}");
        _world.Injected.Add($"fault.{fault.Kind}");
        foreach (var observer in _observers)
        {
            observer.FaultInjected(fault);
        }

        switch (fault.Kind)
        {
            case < FaultKind.Crash:
                _networkFaults.Inject(fault, this);
                break;
            case < FaultKind.SlowDisk:
                _processFaults.Inject(fault);
                break;
            case FaultKind.WipedMajority or FaultKind.RottenCopies:
                _losses.Inject(fault);
                break;
            case < FaultKind.ClockDrift:
                _diskFaults.Inject(fault);
                break;
            case < FaultKind.AddMember:
                _processFaults.InjectClockFault(fault);
                break;
            case FaultKind.TakeSnapshot or FaultKind.OldLeaderReturns:
                _leaderFaults.Inject(fault);
                break;
            case >= FaultKind.UpgradeNode:
                _upgrades.Inject(fault);
                break;
            default:
                if (!IsMembershipOver)
                {
                    _memberFaults.Inject(fault);
                }

                break;
        }
    }

    private bool IsOfThisRun(FaultKind kind) =>
        _isBeyondTolerance ? !LossPlan.Spares(kind) : !LossPlan.IsLoss(kind);

    /// <summary>
    /// Returns the fault with each target node that is not in use (a spare or removed node) replaced by a current
    /// cluster member.
    /// </summary>
    private Fault Aim(Fault fault)
    {
        if (fault.Nodes.All(slot => _nodes[slot - 1].IsInUse))
        {
            return fault;
        }

        var members = _nodes.Where(node => node.IsInUse && _roster.IsMember(node)).ToArray();
        var aimed = fault.Nodes.Select(slot =>
            _nodes[slot - 1].IsInUse ? slot : members[(slot - 1) % members.Length].NodeSlot);
        return fault with { Nodes = [.. aimed.Distinct()] };
    }

    /// <summary>Whether all of the fault's nodes exist. The shrinker may have reduced the number of nodes.</summary>
    private bool HasNodes(Fault fault)
    {
        foreach (var slot in fault.Nodes)
        {
            if (slot < 1 || slot > _nodes.Length)
            {
                return false;
            }
        }

        return fault.Nodes.Count > 0;
    }
}

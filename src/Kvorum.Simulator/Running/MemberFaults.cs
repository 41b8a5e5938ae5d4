using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>
/// Adds, removes, replaces and moves members, and transfers leadership, concurrently with other faults.
/// </summary>
internal sealed class MemberFaults(
    SimWorld world, SimNode[] nodes, SimNetwork network, SimRoster roster, FaultDriver driver,
    CoverageCounters coverage)
{
    private readonly Operators _operators = new(world, nodes, coverage);
    private readonly AddressChanges _moves = new(nodes, roster, driver, coverage);
    private readonly SortedSet<int> _spares = [];
    private readonly HashSet<int> _leaving = [];
    private int _updates;

    /// <summary>Whether an operator has requested a change of the voters.</summary>
    public bool HasChanged { get; private set; }

    /// <summary>Whether a membership request is still waiting for its response.</summary>
    public bool IsWaiting => _operators.Waiting > 0;

    /// <summary>
    /// Whether a simulated operator has requested a membership change that the cluster may still act on.
    /// </summary>
    public bool MayStillChange => !_operators.AreQuiet;

    /// <summary>
    /// Whether no membership change is in progress, and no earlier request for one can still take effect.
    /// </summary>
    public bool IsQuiet => _operators.AreQuiet && roster.IsSettled;

    /// <summary>Adds the run's initial learners.</summary>
    public void AddLearners(int voters, int learners)
    {
        for (var slot = voters + 1; slot <= voters + learners; slot++)
        {
            Enlist(nodes[slot - 1]);
            AskUntilAdded(nodes[slot - 1], 0);
        }
    }

    public void Inject(Fault fault)
    {
        if (nodes[fault.Nodes[0] - 1].Process is not { IsOpen: true } asked)
        {
            return;
        }

        switch (fault.Kind)
        {
            case FaultKind.TransferLeadership:
                Transfer(asked, fault);
                return;
            case FaultKind.UpdateMember:
                Update(asked.Node, fault);
                return;
            case FaultKind.MoveMember:
                Move(asked.Node, fault);
                return;
        }

        // Skip the membership change if any node may have lost its last log entries without being able to detect it.
        // The lost entries might include the change, and then no node could be sure which nodes are voters.
        if (nodes.Any(node => node.IsTailInDoubt))
        {
            Skip();
            return;
        }

        coverage.ReachIf(AnyCut(), "members.change.asked.during.partition");
        asked = Deposed() is { } deposed && fault.Amount % 3 == 0 ? deposed : asked;
        switch (fault.Kind)
        {
            case FaultKind.AddMember:
                Add(asked.Node, fault);
                break;
            case FaultKind.RemoveMember:
                Remove(asked.Node, fault);
                break;
            default:
                Replace(asked.Node, fault);
                break;
        }
    }

    /// <summary>Asks a node to transfer its leadership, and calls back when the request succeeds or fails.</summary>
    public void HandOver(SimProcess process, Action then) => _operators.Transfer(process, null, "handover", then);

    /// <summary>
    /// Makes each node reachable at the address that the cluster membership lists for it. Called after the simulated
    /// operators have stopped requesting address changes.
    /// </summary>
    public void SettleAddresses() => _moves.Settle();

    /// <summary>
    /// Performs the next steps of any address changes in progress. Also schedules the shutdown of each node that has
    /// been removed from the cluster; half of those nodes, chosen at random, are restarted once before the shutdown.
    /// </summary>
    public void Tend()
    {
        if (!driver.IsOver && !driver.IsMembershipOver)
        {
            _moves.Tend(_operators);
        }

        foreach (var node in nodes)
        {
            if (node.IsInUse && roster.WasRemoved(node) && !roster.Committed.IsJoint && _leaving.Add(node.NodeSlot))
            {
                const int LifeMax = 15_000_000;
                world.Injected.Add("member.removed");
                var rng = new RandomSequence(world.Rng, RandomStreamId.Machine, (ulong)node.NodeSlot);
                var life = 1_000_000 + rng.Below(LifeMax);
                if (rng.Below(2) == 0)
                {
                    world.At(world.Now + (life / 2), () => StartAgain(node));
                }

                world.At(world.Now + life, () => Retire(node));
            }
        }
    }

    private MemberAddress AddressOf(SimNode node) =>
        new((ulong)node.NodeSlot, $"n{node.NodeSlot}", _moves.AddressOf(node), []);

    /// <summary>Restarts a removed node with its old data directory.</summary>
    private void StartAgain(SimNode node)
    {
        node.Crash(null);
        node.Start();
        coverage.ReachIf(
            node.Process is { Raft.IsRemoved: false }, "members.removed.node.starts.with.its.old.membership");
    }

    private static void Retire(SimNode node)
    {
        node.StopGracefully();
        node.IsInUse = false;
    }

    private void AskUntilAdded(SimNode learner, int turn)
    {
        if (driver.IsOver || roster.IsMember(learner) || roster.WasRemoved(learner))
        {
            return;
        }

        var running = nodes.Where(node => node.Process is { IsOpen: true } && roster.IsVoter(node)).ToArray();
        var change = new MemberChange(
            MemberChangeKind.Add, (ulong)learner.NodeSlot, AddressOf(learner), StaysLearner: true);
        if (running.Length > 0)
        {
            _operators.Change(
                running[turn % running.Length], change, "learner", _ => AskUntilAdded(learner, turn + 1));
        }
        else
        {
            world.At(world.Now + Operators.RetryDelay, () => AskUntilAdded(learner, turn + 1));
        }
    }

    private void Add(SimNode asked, Fault fault)
    {
        if (fault.Amount % 7 == 0 && nodes.FirstOrDefault(roster.WasRemoved) is { } gone)
        {
            // Try to add a removed member again. Ids cannot be reused, so the cluster must refuse.
            var again = new MemberChange(MemberChangeKind.Add, (ulong)gone.NodeSlot, AddressOf(gone));
            _operators.Change(asked, again, "used.again", response =>
                coverage.ReachIf(response is OperatorOutcome.Refused, "members.used.id.refused"));
            return;
        }

        var counting = nodes.Count(roster.Counts);
        if (counting + _operators.Waiting >= SimSettings.VotersMax || NewNode() is not { } node)
        {
            Skip();
            return;
        }

        Enlist(node);
        HasChanged = true;
        var staysLearner = fault.Amount % 5 == 0;
        var change = new MemberChange(MemberChangeKind.Add, (ulong)node.NodeSlot, AddressOf(node), staysLearner);
        _operators.Change(asked, change, "add", response => Spare(node, response));
    }

    private void Remove(SimNode asked, Fault fault)
    {
        var target = Target(fault);
        if (!MayLose(target))
        {
            Skip();
            return;
        }

        HasChanged = true;
        var change = new MemberChange(MemberChangeKind.Remove, (ulong)target.NodeSlot, null);
        coverage.ReachIf(!target.IsRunning, "members.remove.of.one.that.is.down");
        _operators.Change(asked, change, "remove", _ => { });
        if (fault.Amount % 4 == 1)
        {
            RemoveConcurrently(asked, target, fault.Amount / 4);
        }
    }

    /// <summary>
    /// While one removal request is in progress, sends a second one through another node. The second request removes
    /// either the same member or a different one.
    /// </summary>
    private void RemoveConcurrently(SimNode busy, SimNode target, long number)
    {
        var others = nodes.Where(node => node != busy && node.Process is { IsOpen: true } && roster.IsMember(node));
        if (others.FirstOrDefault() is not { } asked)
        {
            return;
        }

        var other = Member(number, votersOnly: true);
        var goes = number % 2 == 0 && other != target && MayLose(other) ? other : target;
        var change = new MemberChange(MemberChangeKind.Remove, (ulong)goes.NodeSlot, null);
        _operators.Change(asked, change, "remove", _ => { });
    }

    private void Replace(SimNode asked, Fault fault)
    {
        var target = Member(fault.Amount, votersOnly: true);
        if (!MayLose(target) || NewNode() is not { } node)
        {
            Skip();
            return;
        }

        Enlist(node);
        HasChanged = true;
        var change = new MemberChange(MemberChangeKind.Replace, (ulong)target.NodeSlot, AddressOf(node));
        _operators.Change(asked, change, "replace", response => Spare(node, response));
    }

    private void Update(SimNode member, Fault fault)
    {
        if (!roster.IsMember(member))
        {
            return;
        }

        var clientUrl = $"http://n{member.NodeSlot}-{++_updates}";
        var address = AddressOf(member) with { ClientUrls = [clientUrl] };
        var asked = fault.Amount % 2 == 0 ? driver.Leader() ?? member : member;
        _operators.Change(
            asked, new MemberChange(MemberChangeKind.Update, (ulong)member.NodeSlot, address), "update", _ => { });
    }

    private void Move(SimNode member, Fault fault)
    {
        if (roster.IsMember(member))
        {
            // Let the node change its address before the membership is updated only if there are three or more voters.
            // With fewer, the voters that are still reachable would have no quorum to commit the new address.
            _moves.Plan(member, isMovedFirst: fault.Amount % 2 == 0 && roster.Committed.Voters.Length > 2);
        }
    }

    private void Transfer(SimProcess asked, Fault fault)
    {
        ulong? to = fault.Amount % 2 == 0 ? null : (ulong)Member(fault.Amount / 2, votersOnly: false).NodeSlot;
        _operators.Transfer(asked, to, "transfer", () => { });
    }

    private void Skip() => world.Injected.Add("member.change.skipped");

    /// <summary>Finds a deposed leader that still considers itself leader; null if there is none.</summary>
    private SimProcess? Deposed() => nodes.Select(node => node.Process)
        .FirstOrDefault(process => process is { IsOpen: true } && _operators.IsDeposed(process));

    /// <summary>Whether any link between two members is blocked.</summary>
    private bool AnyCut()
    {
        var members = nodes.Where(roster.IsMember).ToArray();
        return members.Any(from => members.Any(to => from != to && network.IsBlocked(from.NodeSlot, to.NodeSlot)));
    }

    /// <summary>
    /// If the cluster refused to add a node, returns the node to the spares so that a later attempt can add it. Reuse
    /// is safe, because the node has never been a member and so has no member's data.
    /// </summary>
    private void Spare(SimNode node, OperatorOutcome response)
    {
        if (response is OperatorOutcome.Refused && !roster.IsMember(node) && !roster.WasRemoved(node))
        {
            _spares.Add(node.NodeSlot);
        }
    }

    private SimNode? NewNode()
    {
        if (_spares.Count > 0)
        {
            var slot = _spares.Min;
            _spares.Remove(slot);
            return nodes[slot - 1];
        }

        return nodes.FirstOrDefault(node => !node.IsInUse && !_leaving.Contains(node.NodeSlot));
    }

    private void Enlist(SimNode node)
    {
        node.Contacts =
        [
            .. roster.Committed.Voters.ToArray()
                .Select(voter => AddressOf(nodes[(int)voter.Value - 1]) with { Name = "" }),
        ];
        node.IsInUse = true;
        network.InUse = Math.Max(network.InUse, node.NodeSlot);
        node.Start();
    }

    /// <summary>Picks the member to remove: often the leader, sometimes a learner.</summary>
    private SimNode Target(Fault fault) =>
        fault.Amount % 3 == 0 && driver.Leader() is { } leader && roster.IsVoter(leader)
            ? leader
            : Member(fault.Amount, votersOnly: fault.Amount % 4 != 0);

    private SimNode Member(long number, bool votersOnly)
    {
        var members = nodes.Where(votersOnly ? roster.IsVoter : roster.IsMember).ToArray();
        return members[number % members.Length];
    }

    /// <summary>
    /// Whether <c>target</c> can be removed so that a majority of the remaining voters is undamaged. If any remaining
    /// node is damaged, this also requires that no other membership change is pending, because that change could remove
    /// an undamaged node.
    /// </summary>
    private bool MayLose(SimNode target)
    {
        var rest = nodes.Where(node => node != target && roster.Counts(node)).ToArray();
        var damaged = rest.Count(node => node.IsDamaged);
        return damaged == 0 || (IsQuiet && damaged <= (rest.Count(roster.IsVoter) - 1) / 2);
    }
}

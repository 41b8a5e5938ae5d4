namespace Kvorum.Simulator;

/// <summary>
/// Tracks which initial voters have not yet connected to each other. A node with an empty log does not vote until it
/// has connected to every initial voter, because the voters that it has reached so far might have had their disks
/// wiped. The simulator must therefore not leave a node faulty while another node is still waiting to connect to it.
/// </summary>
internal sealed class BootstrapContacts(SimNetwork network, SimNode[] nodes, FaultBudget faultBudget, int voters)
{
    /// <summary>The initial voters that the node must still connect to before it votes.</summary>
    public IEnumerable<int> AwaitedBy(SimNode node) =>
        node.NodeSlot > voters || node.JoinsAnew || faultBudget.HasLog(node)
            ? []
            : Enumerable.Range(1, voters)
                .Where(voter => voter != node.NodeSlot && !network.HaveMet(node.NodeSlot, voter));

    /// <summary>
    /// Whether the node is waiting for its first contact with an initial voter that is damaged or has been removed.
    /// That contact may never happen, so the node can vote only after a leader has sent it log entries.
    /// </summary>
    public bool IsAwaitingInVain(SimNode node) =>
        AwaitedBy(node).Any(voter => nodes[voter - 1] is { IsDamaged: true } or { IsInUse: false });

    /// <summary>Whether the cluster cannot bootstrap without this node.</summary>
    public bool NeedsToBegin(SimNode node) =>
        faultBudget.Committed.Index == Raft.LogIndex.Zero
        && nodes.Any(other => AwaitedBy(other).Contains(node.NodeSlot));
}

namespace Kvorum.Simulator;

/// <summary>
/// Tracks which initial voters have yet to connect to each other. A node with an empty log votes only after it has
/// connected to all of them, because the ones that it has reached so far might have been wiped. The simulator must
/// therefore not leave a node faulty while another still waits for it.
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
    /// Whether the node waits for a damaged or removed voter, so that it can vote only after a leader sends it entries.
    /// </summary>
    public bool IsAwaitingInVain(SimNode node) =>
        AwaitedBy(node).Any(voter => nodes[voter - 1] is { IsDamaged: true } or { IsInUse: false });

    /// <summary>Whether the cluster cannot bootstrap without this node.</summary>
    public bool NeedsToBegin(SimNode node) =>
        faultBudget.Committed.Index == Raft.LogIndex.Zero
        && nodes.Any(other => AwaitedBy(other).Contains(node.NodeSlot));
}

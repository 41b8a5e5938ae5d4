using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant K6: a restarted node never serves an older state than it had before, and eventually serves requests
/// again.
/// </summary>
internal sealed class RestartInvariants(SimRoster roster, CoverageCounters coverage) : WorldObserver
{
    private readonly LogIndex[] _applied = new LogIndex[SimSettings.NodeSlotsMax + 1];
    private readonly LogIndex[] _mustReach = new LogIndex[SimSettings.NodeSlotsMax + 1];

    public SimNode[] Nodes { get; set; } = [];

    /// <summary>
    /// Records the index that a restarted node must reach before it serves reads. Two kinds of node are exempt: one
    /// with an empty log, which the server treats as outdated, and one that lost data undetectably (through a restored
    /// directory or a lost log tail).
    /// </summary>
    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        var loss = Nodes[node - 1].UndetectedLoss;
        var hasLostData = raft.LastEntry.Term == Term.Zero || loss is not null;

        // After a lost or misdirected write, leave UndetectedLoss set, so that the node is also exempt from this check
        // at later starts. The effect of such a write may appear at any of them.
        Nodes[node - 1].UndetectedLoss = loss is FaultKind.LostWrite or FaultKind.MisdirectedWrite ? loss : null;
        _applied[node] = hasLostData ? LogIndex.Zero : _applied[node];
        _mustReach[node] = _applied[node];
        coverage.ReachIf(recovered.Committed > recovered.Applied, "restart.commit.known");
    }

    /// <summary>
    /// Forgets how far a node had applied, so that the check does not hold it to that. Called when a fault that the
    /// cluster is not expected to tolerate wipes or corrupts the node's disk.
    /// </summary>
    public override void Lost(int node, Fault fault)
    {
        _applied[node] = LogIndex.Zero;
        _mustReach[node] = LogIndex.Zero;
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash) =>
        _applied[node] = LogIndex.Max(_applied[node], entries[^1].Index);

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        if (Nodes[node - 1].Process is { IsOpen: true, Kvorum.StartState.Data: not LocalData.Outdated } process
            && process.State.Index < _mustReach[node])
        {
            Report("K6", $"Node {node} serves entry {process.State.Index}, but had applied {_mustReach[node]}.");
        }
    }

    public override void PhaseBegan(SimPhase phase)
    {
        if (phase is SimPhase.Ended && Array.Find(Nodes, node => roster.IsMember(node)
            && node.Process is { IsOpen: true, Kvorum.StartState.Data: LocalData.Outdated }) is { } stuck)
        {
            Report("K6", $"Node {stuck.NodeSlot} has caught up, but serves no local reads.");
        }
    }
}

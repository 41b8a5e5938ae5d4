using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks rolling upgrades. A member is called "fenced" once its data directory is marked so that old builds refuse to
/// open it. U1: a member receives data of a new cluster version only after it is fenced. U2: in a cluster that started
/// with an old build, members are fenced only at an operator's request. U3: once the finalization of an upgrade has
/// begun, it completes.
/// </summary>
internal sealed class UpgradeInvariants(SimSettings settings, SimRoster roster, CoverageCounters coverage)
    : WorldObserver
{
    private readonly KvMachine?[] _machines = new KvMachine?[SimSettings.NodeSlotsMax + 1];
    private readonly bool[] _wasNewAtBootstrap = new bool[SimSettings.NodeSlotsMax + 1];
    private readonly bool[] _hasApplied = new bool[SimSettings.NodeSlotsMax + 1];

    public SimNode[] Nodes { get; set; } = [];

    private bool IsNewCluster => !_wasNewAtBootstrap.AsSpan(1, settings.Voters).Contains(false);

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        _machines[node] = machine;
        _wasNewAtBootstrap[node] |= !Nodes[node - 1].IsOldBuild && !_hasApplied[node];
    }

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        for (var i = 0; i < effects.Append.Count; i++)
        {
            if (effects.Append[i] is
                { Kind: EntryKind.Command, Payload.Span: [_, (byte)CommandKind.SetClusterVersion, ..] })
            {
                RequireFence(node, "log entry");
                if (raft.Role is Role.Leader)
                {
                    CheckProposal(raft.Membership);
                }
            }
        }
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        _hasApplied[node] = true;
        if (!IsNewCluster && Nodes[node - 1].IsFenced && !Array.Exists(Nodes, other => other.HasFinalized))
        {
            Report("U2", $"Node {node} cannot be rolled back, although no operator finalized the upgrade.");
        }
    }

    public override void Restored(int node, SnapshotDescriptor snapshot, ulong stateHash)
    {
        if (_machines[node] is { ClusterVersion: > ClusterVersion.Initial } machine)
        {
            RequireFence(node, "snapshot");
            coverage.ReachIf(SimEngine.HasDeltas(machine.Engine), "snapshot.with.list.deltas");
        }
    }

    public override void PhaseBegan(SimPhase phase)
    {
        var members = Array.FindAll(Nodes, roster.IsMember);
        if (phase is SimPhase.Ended && members.Any(node => node.IsFenced)
            && members.All(node => node is { IsRunning: true, IsOldBuild: false })
            && members.All(node => _machines[node.NodeSlot]?.ClusterVersion == ClusterVersion.Initial))
        {
            Report("U3", "Finalization has begun and every member supports it, but the cluster version did not rise.");
        }
    }

    /// <summary>
    /// Checks that, when the leader raises the cluster version, every initial voter has already marked its data
    /// directory so that older builds refuse to open it (<c>IsFenced</c>). Members that joined later are exempt,
    /// because a member may be added after the leader has decided to raise the version but before the leader appends
    /// the entry.
    /// </summary>
    private void CheckProposal(Membership membership)
    {
        coverage.ReachIf(true, IsNewCluster ? "upgrade.bootstrapped" : "upgrade.finalized");
        foreach (var node in Nodes.Take(settings.Voters))
        {
            if (node is { IsFenced: false, IsDamaged: false, Process.IsOpen: true }
                && membership.Contains(new NodeId((ulong)node.NodeSlot)))
            {
                Report("U1", $"The leader raises the cluster version before node {node.NodeSlot} is fenced.");
            }
        }
    }

    private void RequireFence(int node, string what)
    {
        if (Nodes[node - 1] is { IsFenced: false, Process.IsOpen: true } member && roster.IsMember(member))
        {
            Report("U1", $"Node {node} holds a {what} of a new cluster version in a directory that old builds open.");
        }
    }
}

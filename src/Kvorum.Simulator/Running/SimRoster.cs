using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>Tracks the newest committed membership, and newer uncommitted ones in the members' logs.</summary>
internal sealed class SimRoster(SimSettings settings) : WorldObserver
{
    private readonly (LogIndex Index, Membership Membership)[] _seen =
        new (LogIndex, Membership)[SimSettings.NodeSlotsMax + 1];

    /// <summary>The newest membership that any node knows to be committed.</summary>
    public Membership Committed { get; private set; } =
        new(Enumerable.Range(1, settings.Voters).Select(voter => new NodeId((ulong)voter)), []);

    public LogIndex CommittedIndex { get; private set; }

    /// <summary>Whether the membership is not joint, and no member's log holds an uncommitted change.</summary>
    public bool IsSettled => !Committed.IsJoint && Undecided().Count == 0;

    public bool IsMember(SimNode node) => Committed.Contains(new NodeId((ulong)node.NodeSlot));

    public bool IsVoter(SimNode node) => Committed.IsVoter(new NodeId((ulong)node.NodeSlot));

    /// <summary>Whether the node is a voter, or a learner that will be promoted automatically.</summary>
    public bool Counts(SimNode node) =>
        IsVoter(node) || Committed.Find(new NodeId((ulong)node.NodeSlot)) is { JoinsByItself: true };

    public bool WasRemoved(SimNode node) => Committed.WasRemoved(new NodeId((ulong)node.NodeSlot));

    /// <summary>The node's peer addresses in the committed membership and in newer uncommitted ones.</summary>
    public IEnumerable<string> AddressesOf(SimNode node) =>
        Undecided().Prepend(Committed).Select(known => known.Find(new NodeId((ulong)node.NodeSlot))?.PeerUrl ?? "");

    /// <summary>Returns the memberships in the members' logs that are newer than the committed membership.</summary>
    public IReadOnlyList<Membership> Undecided()
    {
        var found = new List<Membership>();
        foreach (var member in Committed.Members)
        {
            var (index, membership) = _seen[(int)member.Node.Value];
            if (membership is not null && index > CommittedIndex)
            {
                found.Add(membership);
            }
        }

        return found;
    }

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        _seen[node] = default;
        foreach (var entry in recovered.Entries)
        {
            if (entry.Kind is EntryKind.Membership && entry.Index > recovered.Applied)
            {
                _seen[node] = (entry.Index, raft.Membership);
            }
        }
    }

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        for (var i = 0; i < effects.Events.Count; i++)
        {
            if (effects.Events[i] is MembershipChanged changed)
            {
                _seen[node] = (changed.Index, changed.Membership);
            }
            else if (effects.Events[i] is MembershipCommitted committed && committed.Index > CommittedIndex)
            {
                CommittedIndex = committed.Index;
                Committed = committed.Membership;
            }
        }
    }
}

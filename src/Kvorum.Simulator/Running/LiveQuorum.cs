using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Picks the nodes to heal for the liveness phase: just enough undamaged nodes to form a quorum in every membership
/// that may take effect. If a picked node has an empty log, the voters that it must connect to before it may vote are
/// picked too.
/// </summary>
internal static class LiveQuorum
{
    /// <param name="mayStillChange">
    /// Whether the cluster may still act on a requested membership change. If so, the future quorum is unknown, and all
    /// undamaged nodes are picked.
    /// </param>
    public static List<int> Draw(
        IReadOnlyList<SimNode> nodes, SimRoster roster, BootstrapContacts meetings, bool mayStillChange,
        RandomSequence rng)
    {
        List<Membership> memberships = [roster.Committed, .. roster.Undecided()];
        memberships.AddRange(memberships.SelectMany(Promoted).ToArray());
        var slots = nodes.Where(node => node.IsInUse && !node.IsDamaged && !meetings.IsAwaitingInVain(node))
            .Select(node => node.NodeSlot).ToList();
        rng.Shuffle(slots);
        var quorum = new List<int>();
        foreach (var slot in slots)
        {
            if (mayStillChange || memberships.Any(membership => Lacks(membership, quorum, slot)))
            {
                quorum.Add(slot);
            }
        }

        for (var i = 0; i < quorum.Count; i++)
        {
            quorum.AddRange(meetings.AwaitedBy(nodes[quorum[i] - 1]).Except(quorum).ToArray());
        }

        quorum.Sort();
        return quorum;
    }

    /// <summary>
    /// Lists the memberships that could result from the leader promoting learners automatically, which it may do at any
    /// time.
    /// </summary>
    private static IEnumerable<Membership> Promoted(Membership membership)
    {
        var next = membership;
        foreach (var learner in membership.Members.Where(member => member.JoinsByItself))
        {
            if (!membership.IsLearner(learner.Node))
            {
                continue;
            }

            var before = membership.IsJoint ? membership.LeaveJoint() : membership;
            yield return before.WithPromoted(learner.Node, 0);
            next = (next.IsJoint ? next.LeaveJoint() : next).WithPromoted(learner.Node, 0);
            yield return next;
        }
    }

    /// <summary>Whether the node belongs to a voter set that has no majority among the picked nodes yet.</summary>
    private static bool Lacks(Membership membership, List<int> quorum, int slot) =>
        Lacks(membership.Voters, quorum, slot) || Lacks(membership.OutgoingVoters, quorum, slot);

    private static bool Lacks(ReadOnlySpan<NodeId> voters, List<int> quorum, int slot)
    {
        var count = 0;
        var isVoter = false;
        foreach (var voter in voters)
        {
            count += quorum.Contains((int)voter.Value) ? 1 : 0;
            isVoter |= voter.Value == (ulong)slot;
        }

        return isVoter && count <= voters.Length / 2;
    }
}

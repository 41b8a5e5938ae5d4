using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant R8. A leader may append a membership entry only after it has committed both the previous membership
/// entry and an entry of its own term. (The second condition fixes the bug in Raft's single-server changes that was
/// found in 2015.) Also, the majorities of two consecutive memberships must always overlap.
/// </summary>
internal static class MembershipSteps
{
    public static string? Check(
        int node, Term term, LogIndex index, (LogIndex Index, Membership Membership) before, Membership after,
        LogIndex commit, Term commitTerm)
    {
        if (before.Index > commit)
        {
            return $"Node {node} appends a membership at index {index} in term {term}; the one at {before.Index} is "
                + $"not committed, its commit index is {commit}.";
        }

        if (commitTerm != term)
        {
            return $"Node {node} appends a membership at index {index} before an entry of its own term {term} is "
                + $"committed: the last committed one is of term {commitTerm}.";
        }

        return Overlap(before.Membership, after)
            ? null
            : $"Node {node} changes the membership at index {index} from [{before.Membership}] to [{after}]: their "
                + "majorities may not overlap.";
    }

    /// <summary>
    /// Whether the two memberships' quorums are guaranteed to overlap. They are if a voter set of one membership
    /// differs from a voter set of the other by at most one node.
    /// </summary>
    private static bool Overlap(Membership before, Membership after) =>
        Differ(before.Voters, after.Voters) <= 1
        || (after.IsJoint && Differ(before.Voters, after.OutgoingVoters) <= 1)
        || (before.IsJoint && Differ(before.OutgoingVoters, after.Voters) <= 1)
        || (before.IsJoint && after.IsJoint && Differ(before.OutgoingVoters, after.OutgoingVoters) <= 1);

    private static int Differ(ReadOnlySpan<NodeId> left, ReadOnlySpan<NodeId> right)
    {
        var differ = 0;
        foreach (var node in left)
        {
            differ += right.Contains(node) ? 0 : 1;
        }

        foreach (var node in right)
        {
            differ += left.Contains(node) ? 0 : 1;
        }

        return differ;
    }
}

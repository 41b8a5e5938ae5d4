using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// R5: until a node restarts, its term and commit index never decrease. A leader only appends, and within its term a
/// peer's match index never decreases and stays below the next index.
/// </summary>
internal static class MonotonicityInvariant
{
    public static string? Check(int node, in ReplicaView before, in ReplicaView after)
    {
        if (after.Term < before.Term)
        {
            return $"Node {node} went back from term {before.Term} to {after.Term}.";
        }

        if (after.Commit < before.Commit)
        {
            return $"Node {node} moved its commit index back from {before.Commit} to {after.Commit}.";
        }

        var leads = before.Role is Role.Leader && after.Role is Role.Leader && before.Term == after.Term;
        return leads && after.Last.Index < before.Last.Index
            ? $"Node {node} leads term {after.Term} and truncated its log from {before.Last} to {after.Last}."
            : null;
    }

    /// <summary>Checks that a leader does not overwrite its own log.</summary>
    public static string? CheckAppend(int node, in ReplicaView before, in ReplicaView after, EntryId first)
    {
        var leads = before.Role is Role.Leader && after.Role is Role.Leader && before.Term == after.Term;
        return leads && first.Index <= before.Last.Index
            ? $"Node {node} leads term {after.Term} and replaces its own log from index {first.Index} on."
            : null;
    }

    /// <summary>R6: a match index increases only on a reply from that peer in the leader's current term.</summary>
    public static string? CheckClaimTerm(
        int node, ulong peer, LogIndex before, LogIndex match, Term term, Input input)
    {
        var said = (input as Receive)?.Message;
        var isOwn = said is AppendReply or InstallSnapshotReply && said.Term == term && said.From.Value == peer;
        return match <= before || isOwn
            ? null
            : $"Node {node} leads term {term} and moved the match index of node {peer:x} from {before} to {match} by "
                + $"{said?.GetType().Name ?? input.GetType().Name} of term {said?.Term}.";
    }

    /// <param name="mayForget">Whether the peer has lost its data, which voids its acknowledgements.</param>
    public static string? CheckMatch(
        int node, ulong peer, LogIndex before, LogIndex match, LogIndex next, bool mayForget)
    {
        if (next <= match)
        {
            return $"Node {node} sends index {next} to node {peer:x}, which has acknowledged {match}.";
        }

        return match < before && !(mayForget && match == LogIndex.Zero)
            ? $"Node {node} moved the match index of node {peer:x} back from {before} to {match}."
            : null;
    }
}

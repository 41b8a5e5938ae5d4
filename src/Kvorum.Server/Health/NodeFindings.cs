using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Diagnoses nodes that respond but are stopped, not voting, not ready, lagging or divergent.</summary>
internal static class NodeFindings
{
    /// <summary>The smallest lag to report, in log entries. Less is normal in a busy cluster.</summary>
    public const ulong LagMin = 1_000;

    public const string RegainVote =
        "Keep all nodes running: it regains its vote once it has contacted the others and caught up.";

    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        foreach (var node in checkup.Responding)
        {
            if (node.Now.State == "Stopped")
            {
                yield return About(
                    node, Severity.Weak, "node-stopped",
                    $"{node.Name} has stopped, although its process is still running.",
                    "Check its log for a disk failure, a removal or an invariant violation. Fix the cause and restart "
                        + "it.");
                continue;
            }

            // Report a voter that cannot vote only if it has a leader. Otherwise the finding about the lost quorum
            // already covers it.
            if (node.Now is { MayVote: false, Leader: not null } && checkup.MemberOf(node) is { Kind: "voter" })
            {
                yield return About(
                    node, Severity.Weak, "no-vote",
                    $"{node.Name} is running but does not vote: {node.Now.NoVoteReason ?? "see its log"}.",
                    RegainVote);
            }

            if (node.NotReady is { } reason && node.Now is { Leader: not null, MayVote: true, Alarms.Count: 0 })
            {
                yield return About(
                    node, Severity.Weak, "not-ready", $"{node.Name} does not serve requests: {reason}.",
                    "Run this again; if the problem persists, check the node's log.");
            }

            if (Behind(checkup, node) is { } behind)
            {
                yield return behind;
            }
        }

        foreach (var finding in States(checkup))
        {
            yield return finding;
        }
    }

    private static Finding? Behind(Checkup checkup, NodeCheckup node)
    {
        var lag = checkup.CommitIndex - Math.Min(checkup.CommitIndex, node.Now.AppliedIndex);
        if (lag < LagMin)
        {
            return null;
        }

        var advanced = node.Before is { Problem: null } before && node.Now.AppliedIndex > before.AppliedIndex
            ? node.Now.AppliedIndex - before.AppliedIndex
            : 0; // The node has made no progress, or it has restarted.
        var isLearner = checkup.MemberOf(node) is { Kind: "learner" or "joining" };
        var who = $"{node.Name}{(isLearner ? ", a learner," : "")} is {lag:N0} entries behind";
        return advanced > 0
            ? About(
                node, Severity.Advice, "behind",
                $"{who}; it advanced by {advanced:N0} in {checkup.Seconds:0.#} s.",
                "Nothing, if LAG in 'kvorum status' falls. If it grows, the node's disk or CPU is too slow for the "
                    + "write rate.")
            : About(
                node, Severity.Weak, isLearner ? "learner-stuck" : "stuck",
                $"{who} and made no progress in {checkup.Seconds:0.#} s.",
                "It may be receiving a snapshot ('kvorum member list' shows whether it is connected). If the problem "
                    + "persists, check its log.");
    }

    /// <summary>Finds nodes with different state hashes at the same log index, which lag cannot explain.</summary>
    private static IEnumerable<Finding> States(Checkup checkup)
    {
        var nodes = checkup.Responding.Select(node => node.Now)
            .Where(node => node.StateHash.Length > 0 && node.State != "Stopped")
            .OrderByDescending(node => node.CommitIndex).ToArray(); // The first has the newest list of voters.
        return nodes.GroupBy(node => node.StateHashIndex).Any(at => at.DistinctBy(node => node.StateHash).Count() > 1)
            ? ReplicaFindings.Of(nodes[0], nodes[1..]).Select(finding => finding with { Severity = Severity.Broken })
            : [];
    }

    private static Finding About(NodeCheckup node, Severity severity, string code, string what, string toDo) =>
        new(severity, code, what, toDo) { Nodes = [node.Name] };
}

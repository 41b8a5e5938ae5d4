using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Finds replicas with different state hashes at the same log index, which lag cannot explain.</summary>
internal static class ReplicaFindings
{
    public const string Advice = $"Run 'kvorum check consistency'. {Remedy}";

    public const string Remedy = "If no majority of the voters agrees, keep the data directories of all nodes. "
        + $"Otherwise stop the node that differs, {Replace}";

    private const string Replace = "keep its directory for a bug report, and restart it with an empty one and "
        + "--join URL in place of --initial-cluster.";

    /// <summary>Returns what a node reports. Only its own divergence is severe, as that fails health checks.</summary>
    public static IEnumerable<Finding> Of(NodeReport own, IEnumerable<NodeReport> others)
    {
        var voters = VotersOf(own);
        var differences = HashesByIndex(own, others).Where(at => at.DistinctBy(one => one.Hash).Count() > 1).ToArray();
        Finding[] outvoted =
        [
            .. from at in differences
               from majority in at.GroupBy(one => one.Hash, one => one.Node)
               where 2 * majority.Intersect(voters).Count() > voters.Length
               from one in at
               where one.Hash != majority.Key
               select Outvoted(one, majority, isOwn: one.Node == own.Name),
        ];
        return outvoted.Length > 0
            ? outvoted.DistinctBy(finding => finding.Key)
            : differences.Take(1).Select(at => Undecided(at.Key, at.Select(one => one.Node)));
    }

    /// <summary>
    /// Returns the first log index at which a majority of the voters has another hash than this node. Only nodes of
    /// the same build count, because a difference between builds does not show which state is wrong.
    /// </summary>
    public static ulong? OutvotedAt(NodeReport own, IEnumerable<NodeReport> others) =>
        MajorityHashes(own, others.Where(other => BuildOf(other) == BuildOf(own)))
            .FirstOrDefault(majority => HashesOf(own).Any(one => one.Index == majority.Index
                && one.Hash != majority.Hash))?.Index;

    /// <summary>Whether a majority of the voters has this node's hash at the given log index or a later one.</summary>
    public static bool IsConfirmed(NodeReport own, IEnumerable<NodeReport> others, ulong since) =>
        (VotersOf(own) is [var only] && only == own.Name)
        || MajorityHashes(own, others).Any(majority => majority.Index >= since
            && HashesOf(own).Any(one => one.Index == majority.Index && one.Hash == majority.Hash));

    /// <summary>The finding of a node that has stopped serving data, whichever members respond now.</summary>
    public static Finding Withdrawn(string node, ulong index) => new(
        Severity.Broken, "state-differs",
        $"{node} does not have the same state as a majority of the voters at log index {index}, so it serves no data.",
        $"Stop {node}, {Replace}")
    {
        Nodes = [node],
    };

    private static (string, string?, long) BuildOf(NodeReport node) =>
        (node.Version, node.Build, node.SupportedVersion);

    private static string[] VotersOf(NodeReport own) =>
        [.. own.MemberKinds?.Where(one => one.Value is "voter" or "leaving").Select(one => one.Key) ?? []];

    private static IEnumerable<IGrouping<ulong, ReplicaHash>> HashesByIndex(
        NodeReport own, IEnumerable<NodeReport> others) =>
        others.Where(other => other.ClusterId == own.ClusterId).Append(own).SelectMany(HashesOf)
            .GroupBy(one => one.Index).OrderBy(at => at.Key);

    /// <summary>The hashes on which a majority of the voters agrees, by log index.</summary>
    private static IEnumerable<ReplicaHash> MajorityHashes(NodeReport own, IEnumerable<NodeReport> others)
    {
        var voters = VotersOf(own);
        return HashesByIndex(own, others).SelectMany(at => at.GroupBy(one => one.Hash))
            .Where(same => 2 * same.Select(one => one.Node).Intersect(voters).Count() > voters.Length)
            .Select(same => same.First());
    }

    private static IEnumerable<ReplicaHash> HashesOf(NodeReport node) =>
        (node.StateHashes?.Select(one => new ReplicaHash(node.Name, one.Key, one.Value)) ?? [])
            .Append(new(node.Name, node.StateHashIndex, node.StateHash))
            .Where(one => one.Index > 0 && node.State != "Stopped").DistinctBy(one => one.Index);

    private static Finding Outvoted(ReplicaHash one, IEnumerable<string> majority, bool isOwn) => new(
        isOwn ? Severity.Broken : Severity.Weak, "state-differs",
        $"{one.Node} does not have the same state as {string.Join(", ", majority.Order(StringComparer.Ordinal))} at "
            + $"log index {one.Index}.",
        $"Stop {one.Node}, {Replace} This finding ends up to a minute later.")
    {
        Nodes = [one.Node],
    };

    private static Finding Undecided(ulong index, IEnumerable<string> nodes)
    {
        string[] names = [.. nodes.Order(StringComparer.Ordinal)];
        return new Finding(
            Severity.Weak, "state-differs",
            $"{string.Join(", ", names)} do not have the same state at log index {index}.", Advice)
        {
            Nodes = names,
        };
    }

    private sealed record ReplicaHash(string Node, ulong Index, string Hash);
}

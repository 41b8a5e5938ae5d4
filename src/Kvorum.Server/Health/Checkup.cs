using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>The result of probing one node.</summary>
/// <param name="Syncs">The node's log sync times; null if unavailable.</param>
/// <param name="NotReady">The node's failing readiness checks; null if none fails.</param>
internal sealed record NodeProbeResult(NodeReport Report, SyncTimes? Syncs, string? NotReady)
{
    /// <summary>Extracts the failed checks from a <c>/readyz?verbose</c> response; null if there are none.</summary>
    public static string? FailedChecks(string response)
    {
        const string Failed = "[-]";
        var failed = response.Split('\n').Where(line => line.StartsWith(Failed, StringComparison.Ordinal))
            .Select(line => line[Failed.Length..]);
        return string.Join("; ", failed) is { Length: > 0 } text ? text : null;
    }

    /// <summary>Whether both results are from the same node.</summary>
    public bool IsSame(NodeProbeResult other) => Report.NodeId.Length > 0
        ? Report.NodeId == other.Report.NodeId
        : Report.Endpoint == other.Report.Endpoint;
}

/// <summary>Two consecutive probes of one node.</summary>
/// <param name="Before">The first probe; null if it did not include this node.</param>
internal sealed record NodeCheckup(NodeReport? Before, NodeReport Now)
{
    /// <summary>The log syncs between the two probes; null if unavailable.</summary>
    public SyncTimes? RecentSyncs { get; init; }

    /// <summary>The log syncs since the node started.</summary>
    public SyncTimes? AllSyncs { get; init; }

    /// <summary>The failing readiness checks, if the node was not ready in both probes; otherwise null.</summary>
    public string? NotReady { get; init; }

    public string Name => Now.Title;

    public bool HasResponded => Now.Problem is null;

    /// <summary>
    /// Whether a condition holds in both probes of the node, so that it is not just transient. If the first probe is
    /// missing or failed, only the second is checked.
    /// </summary>
    public bool IsLasting(Func<NodeReport, bool> holds) =>
        holds(Now) && (Before is not { Problem: null } || holds(Before));
}

/// <summary>Two consecutive probes of all nodes of a cluster.</summary>
/// <param name="Membership">Null if no node reported it.</param>
/// <param name="Seconds">The time between the two probes.</param>
internal sealed record Checkup(IReadOnlyList<NodeCheckup> Nodes, MembersReport? Membership, double Seconds)
{
    /// <summary>
    /// Pairs the results of two probes by node, so that trends and persistent states can be detected.
    /// </summary>
    public static Checkup Of(
        IReadOnlyList<NodeProbeResult> before, IReadOnlyList<NodeProbeResult> now, MembersReport? membership,
        double seconds) =>
        new([.. now.Select(probe => Join(before.FirstOrDefault(probe.IsSame), probe))], membership, seconds);

    /// <summary>A single probe of one node, for the rules that need no more.</summary>
    public static Checkup Of(NodeReport node) => new([new NodeCheckup(null, node)], null, 0);

    public IEnumerable<NodeCheckup> Responding => Nodes.Where(node => node.HasResponded);

    /// <summary>Whether no node that responds has ever had a leader, as in a new or restored cluster.</summary>
    public bool IsForming => Responding.All(node => node.Now is { Leader: null, LastLogTerm: 0 });

    public ulong CommitIndex => Responding.Select(node => node.Now.CommitIndex).DefaultIfEmpty().Max();

    /// <summary>Returns a node's entry in the membership; null if it has none.</summary>
    public MemberReport? MemberOf(NodeCheckup node) =>
        Membership?.Members.FirstOrDefault(member => member.Id == node.Now.NodeId);

    /// <summary>
    /// Whether another responding node is connected to the given node, which shows that the node is running even if the
    /// probe could not reach it.
    /// </summary>
    public bool IsConnectedToOthers(NodeCheckup node) =>
        Responding.Any(other => other != node && other.Now.Connected.GetValueOrDefault(node.Now.Name));

    private static NodeCheckup Join(NodeProbeResult? before, NodeProbeResult now) => new(before?.Report, now.Report)
    {
        AllSyncs = now.Syncs,
        RecentSyncs = before?.Syncs is { } then ? now.Syncs?.Since(then) : null,
        // Report "not ready" only if both probes found it, so that a transient failure is ignored.
        NotReady = before?.NotReady is not null ? now.NotReady : null,
    };
}

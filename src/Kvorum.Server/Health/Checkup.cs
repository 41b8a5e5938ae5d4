namespace Kvorum.Server.Doctor;

/// <summary>What one look at a node told.</summary>
/// <param name="Syncs">Null when it did not tell.</param>
/// <param name="NotReady">The checks that fail, of those it makes of itself; null when none does.</param>
internal sealed record NodeLook(NodeReport Report, SyncTimes? Syncs, string? NotReady)
{
    /// <summary>Reads the answer to <c>/readyz?verbose</c>; null when no check failed.</summary>
    public static string? FailedChecks(string answer)
    {
        const string Failed = "[-]";
        var failed = answer.Split('\n').Where(line => line.StartsWith(Failed, StringComparison.Ordinal))
            .Select(line => line[Failed.Length..]);
        return string.Join("; ", failed) is { Length: > 0 } text ? text : null;
    }

    /// <summary>Whether both looked at the same node.</summary>
    public bool IsSame(NodeLook other) => Report.NodeId.Length > 0
        ? Report.NodeId == other.Report.NodeId
        : Report.Endpoint == other.Report.Endpoint;
}

/// <summary>What is known of one node after looking twice.</summary>
/// <param name="Before">Null when it was not known yet.</param>
internal sealed record NodeCheckup(NodeReport? Before, NodeReport Now)
{
    /// <summary>While it was looked at; null when it did not tell.</summary>
    public SyncTimes? RecentSyncs { get; init; }

    /// <summary>Since the node started.</summary>
    public SyncTimes? AllSyncs { get; init; }

    /// <summary>Why it does not serve, by its own checks; null when it does, or did not tell.</summary>
    public string? NotReady { get; init; }

    public string Name => Now.Title;

    public bool HasAnswered => Now.Problem is null;

    /// <summary>What the second look has in common with the first: a moment is no finding.</summary>
    public bool IsLasting(Func<NodeReport, bool> holds) =>
        holds(Now) && (Before is not { Problem: null } || holds(Before));
}

/// <summary>What is known of a cluster after looking twice.</summary>
/// <param name="Membership">Null when nobody told.</param>
/// <param name="Seconds">Between the two looks.</param>
internal sealed record Checkup(IReadOnlyList<NodeCheckup> Nodes, MembersReport? Membership, double Seconds)
{
    /// <summary>Puts two looks together: what grows or stays tells more than what is.</summary>
    public static Checkup Of(
        IReadOnlyList<NodeLook> before, IReadOnlyList<NodeLook> now, MembersReport? membership, double seconds) =>
        new([.. now.Select(look => Join(before.FirstOrDefault(look.IsSame), look))], membership, seconds);

    public IEnumerable<NodeCheckup> Answered => Nodes.Where(node => node.HasAnswered);

    /// <summary>Whether no node that responds has ever had a leader, as in a new or restored cluster.</summary>
    public bool IsForming => Answered.All(node => node.Now is { Leader: null, LastLogTerm: 0 });

    public ulong CommitIndex => Answered.Select(node => node.Now.CommitIndex).DefaultIfEmpty().Max();

    /// <summary>The membership's word on a node; null when it has none.</summary>
    public MemberReport? MemberOf(NodeCheckup node) =>
        Membership?.Members.FirstOrDefault(member => member.Id == node.Now.NodeId);

    /// <summary>A node that answers has a connection to this one: it runs, whatever we can reach.</summary>
    public bool IsHeard(NodeCheckup node) =>
        Answered.Any(other => other != node && other.Now.Connected.GetValueOrDefault(node.Now.Name));

    private static NodeCheckup Join(NodeLook? before, NodeLook now) => new(before?.Report, now.Report)
    {
        AllSyncs = now.Syncs,
        RecentSyncs = before?.Syncs is { } then ? now.Syncs?.Since(then) : null,
        NotReady = before?.NotReady is not null ? now.NotReady : null, // A moment is no finding.
    };
}

namespace Kvorum.Server.Lab;

/// <summary>A deliberately injected fault. Every node knows all faults of the cluster.</summary>
internal sealed record Fault
{
    /// <summary>The name of the node that created the fault and a sequence number, such as "n1-7".</summary>
    public required string Id { get; init; }

    public required FaultKind Kind { get; init; }

    /// <summary>The names of the sending nodes of a link fault; otherwise empty.</summary>
    public IReadOnlyList<string> From { get; init; } = [];

    public IReadOnlyList<string> To { get; init; } = [];

    /// <summary>The names of the affected nodes, if this fault targets nodes; otherwise empty.</summary>
    public IReadOnlyList<string> Nodes { get; init; } = [];

    /// <summary>The sides of a partition. A node that is in no group can reach all nodes.</summary>
    public IReadOnlyList<IReadOnlyList<string>> Groups { get; init; } = [];

    /// <summary>The fault's parameter, such as a delay; null if its kind has none.</summary>
    public double? Amount { get; init; }

    /// <summary>A free-text name of the requester.</summary>
    public required string Owner { get; init; }

    public required DateTimeOffset Started { get; init; }

    /// <summary>When the fault expires; null if it lasts until it is ended explicitly.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>
    /// Whether the fault has ended. An ended fault is remembered for a while, so that a node that has not heard of its
    /// end cannot make it active again.
    /// </summary>
    public bool HasEnded { get; init; }

    /// <summary>A description without a subject, such as "cuts n1 → n2".</summary>
    public string Text => Kind.Describe(
        Kind.Target switch
        {
            FaultTarget.Links => $"{string.Join(", ", From)} → {string.Join(", ", To)}",
            FaultTarget.Nodes => string.Join(", ", Nodes),
            _ => string.Join(" | ", Groups.Select(group => string.Join(", ", group))),
        },
        Amount);

    /// <summary>
    /// Whether both records describe the same fault. It compares only the id and the start time, because other nodes'
    /// copies may differ in other fields.
    /// </summary>
    public bool IsSame(Fault other) => Id == other.Id && Started == other.Started;

    /// <summary>
    /// Whether both faults have the same kind and target, in which case the newer replaces the older. Any two
    /// partitions count as having the same target.
    /// </summary>
    public bool HasTargetOf(Fault other) => Kind == other.Kind && (Kind == FaultKind.Partition
        || (From.SequenceEqual(other.From) && To.SequenceEqual(other.To) && Nodes.SequenceEqual(other.Nodes)));

    public bool Names(string node) =>
        Nodes.Contains(node) || From.Contains(node) || To.Contains(node) || Groups.Any(group => group.Contains(node));

    /// <summary>The part of this fault that affects only other nodes and their links; null if there is none.</summary>
    public Fault? Without(string node)
    {
        var rest = this with
        {
            From = Others(From),
            To = Others(To),
            Nodes = Others(Nodes),
            Groups = [.. Groups.Select(Others).Where(group => group.Length > 0)],
        };
        var hasLink = rest.From.Any(from => rest.To.Any(to => to != from));
        return hasLink || rest.Nodes.Count > 0 || rest.Groups.Count > 1 ? rest : null;

        string[] Others(IReadOnlyList<string> names) => [.. names.Where(name => name != node)];
    }

    /// <summary>Whether the fault affects messages from one node to the other.</summary>
    public bool IsOnLink(string from, string to)
    {
        if (Kind.Target is FaultTarget.Links)
        {
            return From.Contains(from) && To.Contains(to);
        }

        if (Kind == FaultKind.Partition)
        {
            var one = GroupOf(from);
            var other = GroupOf(to);
            return one >= 0 && other >= 0 && one != other;
        }

        return Kind == FaultKind.Isolate && (Nodes.Contains(from) || Nodes.Contains(to));
    }

    /// <summary>
    /// Whether the given node should add this fault to its event recording. A fault is normally recorded by the nodes
    /// that it affects. An isolation, pause or kill is recorded by all nodes, because the affected node may be unable
    /// to record it. For example, a killed process loses its recording.
    /// </summary>
    public bool Concerns(string node) => Nodes.Contains(node) || From.Contains(node) || To.Contains(node)
        || GroupOf(node) >= 0 || Kind == FaultKind.Isolate || Kind.NeedsOwner;

    private int GroupOf(string node)
    {
        for (var i = 0; i < Groups.Count; i++)
        {
            if (Groups[i].Contains(node))
            {
                return i;
            }
        }

        return -1;
    }
}

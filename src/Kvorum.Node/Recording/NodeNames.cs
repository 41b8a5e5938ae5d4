using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Node names for logs, errors and recordings. One thread sets the membership; any thread may read.</summary>
internal sealed class NodeNames(ulong ownNode, string ownName, IReadOnlyList<MemberAddress> initial)
{
    private const int KnownMax = 4 * Membership.NodesMax;

    /// <summary>
    /// The named members, newest first. Former members are kept, because they appear in logs after their removal.
    /// </summary>
    private volatile MemberAddress[] _known = [.. initial.Where(member => member.Name.Length > 0)];

    /// <summary>The current membership. Setting it adds its members' names.</summary>
    public Membership Membership
    {
        get;
        set
        {
            if (!ReferenceEquals(field, value))
            {
                field = value;
                var named = value.Members.Where(member => member.Name.Length > 0).Select(MemberAddress.Of);
                _known = [.. named.Concat(_known).DistinctBy(member => member.Node).Take(KnownMax)];
            }
        }
    } = Membership.Empty;

    /// <summary>Whether the id is this node's.</summary>
    public bool IsOwn(NodeId node) => node.Value == ownNode;

    /// <summary>Returns the node's name for recordings, or "n" followed by its id if the name is unknown.</summary>
    public string Of(NodeId node) => Find(node.Value) ?? $"n{node}";

    /// <summary>Returns the node's name for logs and errors, or its id if the name is unknown.</summary>
    public string NameOrId(ulong node) => Find(node) ?? $"{node:x}";

    /// <summary>
    /// Replaces each "node ID" with "node NAME" in a message. This is needed because messages that are stored, or that
    /// come from peers, refer to nodes by id.
    /// </summary>
    public string Resolve(string reason) => _known.Aggregate(reason, static (text, member) => text
        .Replace($"node {member.Node:x} ", $"node {member.Name} ", StringComparison.Ordinal)
        .Replace($"node {member.Node:x}.", $"node {member.Name}.", StringComparison.Ordinal));

    /// <summary>
    /// Formats a membership with the nodes' names, such as "n1 n2 (from n1 n2 n3), learners n4". The part in
    /// parentheses lists the outgoing voters of a joint configuration.
    /// </summary>
    public string Describe(Membership membership)
    {
        string Part(string before, ReadOnlySpan<NodeId> nodes, string after = "") =>
            nodes.IsEmpty ? "" : before + string.Join(' ', nodes.ToArray().Select(Name)) + after;

        string Name(NodeId node) =>
            membership.Find(node) is { Name: not "" and var name } ? name : NameOrId(node.Value);

        return (membership.Voters.IsEmpty ? "none" : Part("", membership.Voters))
            + Part(" (from ", membership.OutgoingVoters, ")") + Part(", demoting ", membership.LearnersNext)
            + Part(", learners ", membership.Learners);
    }

    /// <summary>Returns the node's name for recordings, or null if the id is null.</summary>
    public string? Of(NodeId? node) => node is { } known ? Of(known) : null;

    /// <summary>Formats the nodes' names as a list, such as "n1, n2 and n3".</summary>
    public string List(ReadOnlySpan<NodeId> nodes)
    {
        var text = "";
        for (var i = 0; i < nodes.Length; i++)
        {
            text += (i == 0 ? "" : i == nodes.Length - 1 ? " and " : ", ") + Of(nodes[i]);
        }

        return text.Length == 0 ? "nobody" : text;
    }

    private string? Find(ulong node)
    {
        if (node == ownNode)
        {
            return ownName;
        }

        foreach (var member in _known)
        {
            if (member.Node == node)
            {
                return member.Name;
            }
        }

        return null;
    }
}

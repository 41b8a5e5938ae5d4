using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>What people call the nodes: by the membership, else by this node's options, else "n" and the id.</summary>
internal sealed class NodeNames(ulong ownNode, string ownName, IReadOnlyList<MemberAddress> initial)
{
    /// <summary>The one in force.</summary>
    public Membership Membership { get; set; } = Membership.Empty;

    /// <summary>Whether this node is meant.</summary>
    public bool IsOwn(NodeId node) => node.Value == ownNode;

    public string Of(NodeId node)
    {
        if (IsOwn(node))
        {
            return ownName;
        }

        if (Membership.Find(node) is { Name.Length: > 0 } member)
        {
            return member.Name;
        }

        for (var i = 0; i < initial.Count; i++)
        {
            if (initial[i].Node == node.Value && initial[i].Name.Length > 0)
            {
                return initial[i].Name;
            }
        }

        return $"n{node}";
    }

    /// <summary>Null for nobody.</summary>
    public string? Of(NodeId? node) => node is { } known ? Of(known) : null;

    /// <summary>E.g. "n1, n2 and n3".</summary>
    public string List(ReadOnlySpan<NodeId> nodes)
    {
        var text = "";
        for (var i = 0; i < nodes.Length; i++)
        {
            text += (i == 0 ? "" : i == nodes.Length - 1 ? " and " : ", ") + Of(nodes[i]);
        }

        return text.Length == 0 ? "nobody" : text;
    }
}

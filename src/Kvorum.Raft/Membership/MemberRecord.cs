namespace Kvorum.Raft;

/// <summary>
/// The attributes of one member, apart from its role as voter or learner. Names and addresses are opaque to consensus.
/// </summary>
/// <param name="Node">The member's id, which is never 0 and is not reused after a removal.</param>
/// <param name="Incarnation">
/// The id of the data directory whose votes and acknowledgements count, recorded when the node is promoted. It is 0 for
/// a voter of the initial cluster, for which peers trust the first incarnation that they see (<see cref="Standing"/>).
/// </param>
/// <param name="JoinsByItself">Whether the leader promotes this learner automatically once it has caught up.</param>
/// <param name="Replaces">The voter that is removed when this learner is promoted; null for none.</param>
/// <param name="Name">A human-readable name, unique in the cluster.</param>
/// <param name="PeerUrl">The address for peers; empty if it is configured only in the transport.</param>
/// <param name="ClientUrls">The addresses for clients.</param>
public sealed record MemberRecord(
    NodeId Node, ulong Incarnation, bool JoinsByItself, NodeId? Replaces, string Name, string PeerUrl,
    IReadOnlyList<string> ClientUrls)
{
    /// <summary>The most bytes of name and addresses together, in UTF-8.</summary>
    public const int TextBytesMax = 2048;

    /// <summary>The most client URLs of one node.</summary>
    public const int ClientUrlsMax = 16;

    /// <summary>A member of which only the id is known.</summary>
    public static MemberRecord Of(NodeId node) => new(node, 0, false, null, "", "", []);

    /// <summary>Bytes of name and addresses in UTF-8.</summary>
    public int TextBytes
    {
        get
        {
            var bytes = WireText.Bytes(Name) + WireText.Bytes(PeerUrl);
            foreach (var url in ClientUrls)
            {
                bytes += WireText.Bytes(url);
            }

            return bytes;
        }
    }

    public bool Equals(MemberRecord? other) =>
        other is not null && Node == other.Node && Incarnation == other.Incarnation
        && JoinsByItself == other.JoinsByItself && Replaces == other.Replaces && Name == other.Name
        && PeerUrl == other.PeerUrl && ClientUrls.SequenceEqual(other.ClientUrls);

    public override int GetHashCode() => unchecked((int)(Node.Value ^ Incarnation));

    public override string ToString() =>
        $"{Node}{(Incarnation == 0 ? "" : $"@{Incarnation:x}")}{(JoinsByItself ? " joins" : "")}"
        + $"{(Replaces is { } old ? $" replaces {old}" : "")}{(Name.Length == 0 ? "" : $" {Name} {PeerUrl}")}"
        + $"{(ClientUrls.Count == 0 ? "" : $" [{string.Join(' ', ClientUrls)}]")}";
}

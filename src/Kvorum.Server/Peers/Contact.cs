using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// The reason why this node probes an address. A probe finds out which node is running at the address.
/// </summary>
internal enum ContactReason
{
    /// <summary>This node advertises the address, but another process might be the one that responds there.</summary>
    OwnAddress,

    /// <summary>This node used the address the last time that it ran.</summary>
    LastAddress,

    /// <summary>The address belongs to a current member.</summary>
    Member,

    /// <summary>
    /// The address belongs to a member of the configured initial cluster, or to a member of the cluster from which this
    /// cluster was created by a restore or --force-new-cluster.
    /// </summary>
    Expected,

    /// <summary>A member has reported that another process with this node's id runs at the address.</summary>
    Duplicate,

    /// <summary>The member at the address has reported that this node was removed.</summary>
    Removal,

    /// <summary>A node with this cluster's id responds at a member's address, but does not know this node.</summary>
    Stranger,

    /// <summary>
    /// The node at the address has the expected ids, but its data directory belongs to a different cluster that was
    /// created with the same settings.
    /// </summary>
    ForeignDirectory,

    /// <summary>
    /// This node is its cluster's only member, but another node with the same cluster id has connected to it and
    /// announced the address.
    /// </summary>
    Caller,
}

/// <summary>A peer URL to probe, with the name and id of the node that is expected there.</summary>
internal sealed record Contact(ContactReason Reason, string Name, ulong Node, Uri Url)
{
    /// <summary>
    /// Set if the node at the URL rejected this node's handshake with the claim that its cluster has replaced this
    /// node's cluster.
    /// </summary>
    public ReplacementClaim? Claim { get; init; }

    /// <summary>
    /// A key for detecting duplicates. It is equal for two rejected handshakes that have the same cause.
    /// </summary>
    public (ContactReason, Uri, ulong?) Key => (Reason, Url, Claim?.Cluster);

    /// <summary>
    /// Returns the reason to probe a peer after a rejected handshake. Returns null unless the handshake's verdict
    /// suggests that two separate clusters have this cluster id.
    /// </summary>
    public static ContactReason? ReasonFor(PeerVerdict? verdict) => verdict switch
    {
        PeerVerdict.Foreign => ContactReason.ForeignDirectory,
        PeerVerdict.NotAMember or PeerVerdict.MeantForAnotherNode => ContactReason.Stranger,
        _ => null,
    };

    /// <summary>Returns a contact for each member that has a peer URL.</summary>
    public static IEnumerable<Contact> Of(ContactReason reason, IEnumerable<ServerMember> members) => members
        .Select(member => member.PeerUrl is { } url ? new Contact(reason, member.Name, member.Node, url) : null)
        .OfType<Contact>();
}

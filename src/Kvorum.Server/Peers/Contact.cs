namespace Kvorum.Server;

/// <summary>Why this node probes an address to find out which node runs there.</summary>
internal enum ContactReason
{
    /// <summary>This node advertises the address, but cannot be sure that it leads to this process.</summary>
    OwnAddress,

    /// <summary>This node had the address at its previous start.</summary>
    LastAddress,

    /// <summary>The address belongs to a current member.</summary>
    Member,

    /// <summary>
    /// The address belongs to a member in the settings, or in the cluster from which this one was restored or forced.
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
    /// A node with this cluster's id has connected and announced the address, although this node is the only member.
    /// </summary>
    Caller,
}

/// <summary>A peer URL to probe, with the name and id of the node that is expected there.</summary>
internal sealed record Contact(ContactReason Reason, string Name, ulong Node, Uri Url)
{
    /// <summary>
    /// The claim to have replaced this cluster, if the node at the URL made one when it refused this node's dial.
    /// </summary>
    public ReplacementClaim? Claim { get; init; }

    /// <summary>Identifies repeats: two refused handshakes with the same cause have equal keys.</summary>
    public (ContactReason, Uri, ulong?) Key => (Reason, Url, Claim?.Cluster);

    /// <summary>
    /// Returns the reason to probe a peer after a refused handshake, if the verdict suggests that two separate clusters
    /// share this cluster id; otherwise null.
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

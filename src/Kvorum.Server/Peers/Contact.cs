namespace Kvorum.Server;

/// <summary>Why a node asks who runs at an address.</summary>
internal enum ContactReason
{
    /// <summary>The node advertises it, but cannot tell that it leads to itself.</summary>
    OwnAddress,

    /// <summary>The node had it at its last start.</summary>
    LastAddress,

    /// <summary>A present member has it.</summary>
    Member,

    /// <summary>The settings, or the cluster whose data this one began with, have a member there.</summary>
    Expected,

    /// <summary>A member is connected there to another process with this node's id.</summary>
    Duplicate,

    /// <summary>The member there says that this node was removed.</summary>
    Removal,

    /// <summary>A node with this cluster's id responds at a member's address, but does not know this node.</summary>
    Stranger,

    /// <summary>The member there has a data directory of another history with the same ids.</summary>
    ForeignDirectory,

    /// <summary>A node with this cluster's id has called from there, although this node is the only member.</summary>
    Caller,
}

/// <summary>A peer URL to ask, with the name and id that are expected there.</summary>
internal sealed record Contact(ContactReason Reason, string Name, ulong Node, Uri Url)
{
    /// <summary>What the node there has claimed in response to this node's own dial.</summary>
    public ReplacementClaim? Claim { get; init; }

    /// <summary>Equal for two refusals with the same cause.</summary>
    public (ContactReason, Uri, ulong?) Key => (Reason, Url, Claim?.Cluster);

    /// <summary>Returns why a refusal within one cluster id may indicate a second history; null if it cannot.</summary>
    public static ContactReason? ReasonFor(PeerVerdict? verdict) => verdict switch
    {
        PeerVerdict.Foreign => ContactReason.ForeignDirectory,
        PeerVerdict.NotAMember or PeerVerdict.MeantForAnotherNode => ContactReason.Stranger,
        _ => null,
    };

    /// <summary>Skips the members without a URL.</summary>
    public static IEnumerable<Contact> Of(ContactReason reason, IEnumerable<ServerMember> members) => members
        .Select(member => member.PeerUrl is { } url ? new Contact(reason, member.Name, member.Node, url) : null)
        .OfType<Contact>();
}

namespace Kvorum.Server;

internal enum IdentityPhase
{
    /// <summary>The node is about to open its directory.</summary>
    Start,

    /// <summary>Likewise, and it would be the first node of a restored or forced cluster at its address.</summary>
    FirstStart,

    Running,
}

internal enum IdentityVerdict
{
    Serve,

    /// <summary>Serve, and report the other node as a finding.</summary>
    Report,

    /// <summary>Keep running, and report that the other members have not been restored yet.</summary>
    WaitForMembers,

    /// <summary>Keep running, but serve nothing: this cluster of one is a member of a larger cluster.</summary>
    Pause,

    /// <summary>Do not start, or stop: this member runs elsewhere.</summary>
    YieldToDuplicate,

    /// <summary>Do not start: the cluster whose place this node would take still works.</summary>
    YieldToPredecessor,

    /// <summary>Stop, and stay stopped: another cluster has replaced this one.</summary>
    YieldToSuccessor,
}

/// <summary>What a node knows of itself.</summary>
internal sealed record OwnIdentity(IdentityPhase Phase, ulong Cluster, ulong Node, Uri Address)
{
    public ulong? Incarnation { get; init; }

    public ProcessLine Process { get; init; } = ProcessLine.None;

    public bool HasLeader { get; init; }

    public IReadOnlyList<ServerMember> Members { get; init; } = [];

    public IReadOnlyList<ulong> Voters { get; init; } = [];

    public IReadOnlyList<ulong> Removed { get; init; } = [];

    /// <summary>Whether its cluster was restored with several members and has never had a leader.</summary>
    public bool IsUnused { get; init; }

    public bool IgnoresRunningCluster { get; init; }

    /// <summary>Whether it founded a cluster of one on an empty directory.</summary>
    public bool IsFounder { get; init; }

    /// <summary>Whether the previous round ended with <see cref="IdentityVerdict.Pause"/>.</summary>
    public bool IsPaused { get; init; }

    public bool IsAlone => Members is [var only] && only.Node == Node;

    /// <summary>Whether it began empty and never had another member, like a first node whose disk was wiped.</summary>
    public bool MayPause => IsFounder && IsAlone && Removed.Count == 0 && !IgnoresRunningCluster;
}

/// <summary>The node that responded at a contact's address.</summary>
internal sealed record Respondent(Contact Contact, ulong Cluster, ulong Node, ulong Incarnation, ProcessLine Process)
{
    /// <summary>Its cluster's members; null unless a linearizable read has shown that it has a leader.</summary>
    public IReadOnlyList<ServerMember>? Members { get; init; }

    public bool HasLeader => Members is not null;

    /// <summary>Its name for messages. A caller is known only by its id until it lists its members.</summary>
    public string Name => Contact.Reason is ContactReason.Caller
        ? Members?.FirstOrDefault(member => member.Node == Node)?.Name ?? Contact.Name
        : Contact.Name;
}

/// <summary>
/// Decides whether a node may serve, given who responds at the addresses that it knows (docs/recovery.md, "Who is the
/// cluster?"). It reads no clock, and silence decides nothing.
/// </summary>
internal static class IdentityRule
{
    private enum Relation
    {
        Unrelated,

        /// <summary>Another member of this cluster.</summary>
        Peer,

        /// <summary>This member, in another process.</summary>
        Duplicate,

        /// <summary>Another cluster, which has a member at this node's address.</summary>
        Predecessor,

        /// <summary>Another cluster, which claims to have replaced this one.</summary>
        Successor,

        /// <summary>Belongs with this node, but runs apart from it.</summary>
        Separate,

        /// <summary>A cluster with this node's cluster id that lists this node, although this node is alone.</summary>
        LargerCluster,
    }

    /// <param name="all">Everybody who responded, including this cluster's members if there is a claim.</param>
    public static IdentityVerdict Decide(OwnIdentity own, Respondent other, IReadOnlyList<Respondent> all) =>
        (own.Phase, RelationOf(own, other), other.HasLeader) switch
        {
            (not IdentityPhase.Running, Relation.Duplicate, _) => IdentityVerdict.YieldToDuplicate,
            (IdentityPhase.FirstStart, Relation.Predecessor, true) when own.IgnoresRunningCluster =>
                IdentityVerdict.Report,
            (IdentityPhase.FirstStart, _, _) when own.IgnoresRunningCluster || own.IsUnused => IdentityVerdict.Serve,
            (IdentityPhase.FirstStart, Relation.Predecessor, true) => IdentityVerdict.YieldToPredecessor,

            // An election in the other cluster must not end a refusal that a supervisor keeps retrying.
            (IdentityPhase.FirstStart, _, false) when own.Process.SplitClusters.Contains(other.Cluster) =>
                IdentityVerdict.YieldToPredecessor,
            (not IdentityPhase.Running, _, _) => IdentityVerdict.Serve,
            (_, Relation.Predecessor, true) when own is { IsUnused: true, IgnoresRunningCluster: false } =>
                IdentityVerdict.WaitForMembers,
            (_, Relation.LargerCluster, _) => own.MayPause ? IdentityVerdict.Pause : IdentityVerdict.Report,
            (_, Relation.Duplicate, true) when !own.HasLeader => IdentityVerdict.YieldToDuplicate,
            (_, Relation.Duplicate, _) => IdentityVerdict.Report,
            (_, Relation.Successor, true) when !HasKeptWorking(own, other, all) => IdentityVerdict.YieldToSuccessor,
            (_, Relation.Successor or Relation.Predecessor or Relation.Separate, true) => IdentityVerdict.Report,
            _ => IdentityVerdict.Serve,
        };

    /// <summary>Whether the verdict can depend on the other's leader. Asking may take a request timeout.</summary>
    public static bool NeedsLeaderOf(OwnIdentity own, Respondent other) => own.Phase switch
    {
        IdentityPhase.Start => false,
        IdentityPhase.FirstStart => other.Cluster != own.Cluster,
        _ => other.Cluster != own.Cluster || RelationOf(own, other) is Relation.Duplicate or Relation.Separate,
    };

    /// <summary>Returns the addresses that a running node asks in one round.</summary>
    /// <param name="refusals">The contacts that handshakes have produced since the previous round.</param>
    public static IEnumerable<Contact> ContactsOf(
        OwnIdentity own, ServerOptions options, MemberMetadata metadata, IReadOnlyList<Contact> refusals)
    {
        // A copy at an address of its own has nothing to do with its source.
        var former = metadata.FormerMembers ?? [];
        var isInPlace = former.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, own.Address));
        var absent = options.InitialCluster.Where(one => IsAbsent(one.PeerUrl))
            .Select(one => new ServerMember(
                one.Name, ServerIdentity.NodeId(options.InitialClusterToken, one.Name), one.PeerUrl))
            .Concat(former.Where(one => isInPlace && IsAbsent(one.PeerUrl)));
        var peers = refusals.Any(refusal => refusal.Claim is not null)
            ? own.Members.Where(member => member.Node != metadata.Node)
            : [];
        return refusals.Concat(Contact.Of(ContactReason.Member, peers))
            .Concat(Contact.Of(ContactReason.Expected, absent));

        bool IsAbsent(Uri? url) => !MemberUrl.IsSameAddress(url, own.Address)
            && !own.Members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, url));
    }

    /// <summary>
    /// Members that return have a leader too, but none of them has worked since its start. A member that has worked
    /// speaks for those that restart beside it, as long as they are a majority.
    /// </summary>
    private static bool HasKeptWorking(OwnIdentity own, Respondent successor, IReadOnlyList<Respondent> all)
    {
        Respondent[] peers = [.. all.Where(one => RelationOf(own, one) is Relation.Peer)];
        ProcessLine[] processes = [own.Process, .. peers.Select(peer => peer.Process)];
        var present = own.Voters.Count(voter => voter == own.Node || peers.Any(peer => peer.Node == voter));
        return processes.Any(process => process.SplitClusters.Contains(successor.Cluster))
            || (processes.Any(process => process.HasWorked) && (own.HasLeader || 2 * present > own.Voters.Count));
    }

    private static Relation RelationOf(OwnIdentity own, Respondent other)
    {
        var contact = other.Contact;
        if (other.Cluster != own.Cluster)
        {
            var members = other.Members ?? [];
            var isExpected = contact.Reason is ContactReason.Expected && !own.Removed.Contains(contact.Node)
                && members.Any(member => member.Node == other.Node && member.Name == contact.Name);
            return contact.Claim is { } claim && claim.Cluster == other.Cluster
                && claim.IsAbout(contact.Name, own.Members) ? Relation.Successor
                : members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, own.Address)) ? Relation.Predecessor
                : isExpected || contact.Reason is ContactReason.Member ? Relation.Separate
                : Relation.Unrelated;
        }

        return contact.Reason switch
        {
            _ when other.Node != own.Node => RelationWithinClusterId(own, other),
            ContactReason.OwnAddress => Relation.Duplicate,

            // Unrelated clusters with equal settings have equal ids, but not equal incarnations.
            ContactReason.LastAddress when other.Incarnation == own.Incarnation => Relation.Duplicate,
            ContactReason.Duplicate when other.Process.Id != own.Process.Id => Relation.Duplicate,
            _ => Relation.Unrelated,
        };
    }

    /// <summary>Classifies another node with this cluster's id, which equal settings give to any cluster.</summary>
    private static Relation RelationWithinClusterId(OwnIdentity own, Respondent other)
    {
        var members = other.Members ?? [];
        var listsOwnId = members.Any(member => member.Node == own.Node);
        var listsOwnAddress = members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, own.Address));
        return other.Contact.Reason switch
        {
            _ when own.Removed.Contains(other.Node) => Relation.Separate,
            ContactReason.Removal => Relation.Separate,
            ContactReason.ForeignDirectory => own.HasLeader ? Relation.Separate : Relation.Unrelated,

            // A member that lags also refuses a new member, but its linearizable read lists that member.
            ContactReason.Stranger when own.HasLeader && !listsOwnId => Relation.Separate,

            // A pause lasts while any member responds, so that an election among them does not end it.
            ContactReason.Caller when own.IsAlone =>
                own.IsPaused || listsOwnId || listsOwnAddress ? Relation.LargerCluster : Relation.Separate,
            _ => Relation.Peer,
        };
    }
}

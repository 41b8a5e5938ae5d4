namespace Kvorum.Server;

internal enum IdentityPhase
{
    /// <summary>The node is about to open its directory.</summary>
    Start,

    /// <summary>
    /// The node is about to start for the first time after a restore or --force-new-cluster, which creates a new
    /// cluster at its address.
    /// </summary>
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

    /// <summary>
    /// Keep running, but serve nothing: this node runs as a single-node cluster, although a larger cluster lists it as
    /// a member.
    /// </summary>
    Pause,

    /// <summary>Do not start, or stop: this member runs elsewhere.</summary>
    YieldToDuplicate,

    /// <summary>Do not start: the cluster that this node would replace is still running.</summary>
    YieldToPredecessor,

    /// <summary>Stop, and stay stopped: another cluster has replaced this one.</summary>
    YieldToSuccessor,
}

/// <summary>The facts about this node that <see cref="IdentityRule"/> compares with other nodes.</summary>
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

    /// <summary>Whether this node bootstrapped a single-node cluster in an empty directory.</summary>
    public bool IsFounder { get; init; }

    /// <summary>Whether the previous round of probes gave the verdict <see cref="IdentityVerdict.Pause"/>.</summary>
    public bool IsPaused { get; init; }

    public bool IsAlone => Members is [var only] && only.Node == Node;

    /// <summary>
    /// Whether this node may stop serving when a larger cluster lists it. Only a node that started empty and never had
    /// another member may, because it looks like a cluster's first node whose disk was wiped.
    /// </summary>
    public bool MayPause => IsFounder && IsAlone && Removed.Count == 0 && !IgnoresRunningCluster;
}

/// <summary>The node that responded at a contact's address.</summary>
internal sealed record Respondent(Contact Contact, ulong Cluster, ulong Node, ulong Incarnation, ProcessLine Process)
{
    /// <summary>Its cluster's members; null unless a linearizable read has shown that it has a leader.</summary>
    public IReadOnlyList<ServerMember>? Members { get; init; }

    public bool HasLeader => Members is not null;

    /// <summary>
    /// The node's name for messages. A node that connected to this one uninvited is known only by its id, until its
    /// member list supplies the name.
    /// </summary>
    public string Name => Contact.Reason is ContactReason.Caller
        ? Members?.FirstOrDefault(member => member.Node == Node)?.Name ?? Contact.Name
        : Contact.Name;
}

/// <summary>
/// Decides whether a node may serve, based on which nodes respond at the addresses that it knows (docs/recovery.md,
/// "Who is the cluster?"). The rule uses no clock, and draws no conclusion from an address that does not respond.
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

        /// <summary>A node that should be in this node's cluster, but runs in a separate one.</summary>
        Separate,

        /// <summary>
        /// A cluster with the same id that lists this node, although this node considers itself the only member.
        /// </summary>
        LargerCluster,
    }

    /// <summary>Decides what this node must do about one node that responded to a probe.</summary>
    /// <param name="all">
    /// All nodes that responded. If one claims to have replaced this cluster, they include this cluster's members.
    /// </param>
    public static IdentityVerdict Decide(OwnIdentity own, Respondent other, IReadOnlyList<Respondent> all) =>
        (own.Phase, RelationOf(own, other), other.HasLeader) switch
        {
            (not IdentityPhase.Running, Relation.Duplicate, _) => IdentityVerdict.YieldToDuplicate,
            (IdentityPhase.FirstStart, Relation.Predecessor, true) when own.IgnoresRunningCluster =>
                IdentityVerdict.Report,
            (IdentityPhase.FirstStart, _, _) when own.IgnoresRunningCluster || own.IsUnused => IdentityVerdict.Serve,
            (IdentityPhase.FirstStart, Relation.Predecessor, true) => IdentityVerdict.YieldToPredecessor,

            // Keep refusing to start if that cluster caused a refusal before, even if it has no leader now. Otherwise a
            // supervisor that keeps restarting this node would succeed during an election there.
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

    /// <summary>
    /// Whether the verdict can depend on whether the other node has a leader. The probe checks that only if necessary,
    /// because it can take a whole request timeout.
    /// </summary>
    public static bool NeedsLeaderOf(OwnIdentity own, Respondent other) => own.Phase switch
    {
        IdentityPhase.Start => false,
        IdentityPhase.FirstStart => other.Cluster != own.Cluster,
        _ => other.Cluster != own.Cluster || RelationOf(own, other) is Relation.Duplicate or Relation.Separate,
    };

    /// <summary>Returns the addresses that a running node probes in one round.</summary>
    /// <param name="refusals">
    /// The addresses that refused peer handshakes have revealed since the previous round.
    /// </param>
    public static IEnumerable<Contact> ContactsOf(
        OwnIdentity own, ServerOptions options, MemberMetadata metadata, IReadOnlyList<Contact> refusals)
    {
        // Probe the members of the cluster from which this node's data came only if this node has the address of one of
        // them. A copy at a new address is unrelated to its source.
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
    /// Whether this cluster has stayed in service, so that it must not stop for a cluster that claims to replace it.
    /// That holds if a member has already recorded the split, or if some member's process has had a leader since it
    /// started and a leader or a majority is still present. A leader alone is not enough, because replaced members that
    /// all restart together can also elect one.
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

            // Unrelated clusters with equal settings have equal ids, so also compare the incarnation, which is the
            // random id of a data directory.
            ContactReason.LastAddress when other.Incarnation == own.Incarnation => Relation.Duplicate,
            ContactReason.Duplicate when other.Process.Id != own.Process.Id => Relation.Duplicate,
            _ => Relation.Unrelated,
        };
    }

    /// <summary>
    /// Classifies another node that has this cluster's id. The id is derived from the settings, so the node may still
    /// belong to a separate cluster.
    /// </summary>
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

            // A node that refuses this one as unknown may merely lag behind a membership change. It is separate only if
            // its member list, which is read linearizably, also omits this node.
            ContactReason.Stranger when own.HasLeader && !listsOwnId => Relation.Separate,

            // Once paused, stay paused while any member of the larger cluster responds, even without a member list.
            // Otherwise an election in that cluster would end the pause.
            ContactReason.Caller when own.IsAlone =>
                own.IsPaused || listsOwnId || listsOwnAddress ? Relation.LargerCluster : Relation.Separate,
            _ => Relation.Peer,
        };
    }
}

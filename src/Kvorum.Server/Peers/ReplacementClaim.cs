using System.Globalization;
using Kvorum.Server.Documents;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// A claim that this node's cluster has replaced the cluster of a node that connects to it. A node that was restored
/// from a backup or started with --force-new-cluster includes this claim when it refuses a connection from another
/// cluster (docs/internals/formats.md, "Replaced clusters").
/// </summary>
/// <param name="Name">The name of the node that makes the claim.</param>
/// <param name="IsProven">
/// Whether the old cluster had a member at the claiming node's address, with the id that the connecting node asked for.
/// </param>
/// <param name="FormerUrls">The old cluster's peer URLs; empty if the claim is proven or the URLs are unknown.</param>
internal sealed record ReplacementClaim(ulong Cluster, string Name, bool IsProven, IReadOnlyList<Uri> FormerUrls)
{
    private const string FormerMarker = "\nformer ";
    private const string Marker = "\nreplaced ";

    /// <summary>
    /// The maximum total length of the former URLs, so that the whole refusal text fits in
    /// <see cref="PeerLimits.TextBytesMax"/>.
    /// </summary>
    private const int FormerCharsMax = 1024;

    /// <summary>
    /// The verdict to send in the handshake response. It is <c>Replaced</c> only if the claim has no
    /// <see cref="FormerUrls"/> to check, because a node of release 0.4 would accept that verdict without checking the
    /// URLs.
    /// </summary>
    public PeerVerdict Verdict => FormerUrls.Count == 0 ? PeerVerdict.Replaced : PeerVerdict.OtherCluster;

    /// <param name="called">
    /// The member id that the connecting node expects to find at this node's URL, <paramref name="own"/>.
    /// </param>
    /// <returns>The claim; null if this node's cluster began empty, or if this node joined the cluster later.</returns>
    public static ReplacementClaim? Of(MemberMetadata note, Uri own, ulong called)
    {
        var former = note.FormerMembers ?? [];

        // If the former cluster had only one member, a match proves nothing: by default, all single-member clusters
        // have the same address and id.
        var isProven = former.Count > 1 && former.Any(
            member => MemberUrl.IsSameAddress(member.PeerUrl, own) && (called == member.Node || called == note.Node));
        Uri[] urls = isProven ? [] : TakeWithinLimit(former.Select(member => member.PeerUrl).OfType<Uri>());
        return note.Snapshot is null ? null : new(note.ClusterId, note.Name, isProven, urls);
    }

    /// <summary>
    /// Whether the node must not claim to have replaced the old cluster, because it was restored as the only member
    /// although its settings list other members. Such a restore may be a mistaken attempt to bring back one lost
    /// member, and a claim would stop the intact majority.
    /// </summary>
    /// <param name="memberCount">The present size of the node's cluster.</param>
    public static bool IsWithheld(MemberMetadata note, ServerOptions options, int memberCount) =>
        note is { Snapshot: not null, Members.Count: 1 } && !note.IsForced() && memberCount == 1
        && options is { InitialCluster.Count: > 1, IgnoresRunningCluster: false };

    /// <returns>Null if the reason holds no valid claim.</returns>
    public static ReplacementClaim? Parse(string reason)
    {
        if (reason.Split(Marker) is not [var before, var line]
            || line.Split(' ', 4) is not [{ Length: 16 } id, _, var isProven, var name]
            || !ulong.TryParse(id, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var cluster))
        {
            return null;
        }

        var texts = before.Split(FormerMarker) is [_, var former] ? former.Split(' ') : [];
        Uri[] urls = [.. texts.Select(text => ServerMember.Of("", 0, text).PeerUrl).OfType<Uri>()];
        return urls.Length == texts.Length ? new(cluster, name, isProven == "1", urls) : null;
    }

    /// <summary>Formats the claim as the reason text that is sent when a peer connection is refused.</summary>
    /// <param name="created">
    /// When this cluster was created. It is for diagnostics, and for release 0.4, which compares it with its own
    /// cluster's creation time.
    /// </param>
    public string ToReason(ulong callerCluster, DateTimeOffset created)
    {
        var former = FormerUrls.Count == 0 ? "" : FormerMarker + string.Join(' ', FormerUrls.Select(MemberUrl.Stored));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"wrong cluster: expected {Cluster:x16}, which began from a backup or by --force-new-cluster, found "
            + $"{callerCluster:x16} (a member that lost its data needs an empty data directory and "
            + $"--initial-cluster-state existing){former}{Marker}{Cluster:x16} {created.ToUnixTimeMilliseconds()} "
            + $"{(IsProven ? 1 : 0)} {Name}");
    }

    /// <summary>
    /// Whether the claim is about the cluster with the given members. A proven claim always is. Otherwise the claiming
    /// node's name must match the dialled member's and, if the claim lists former URLs, at least one must be a member's
    /// URL. The check is this loose because a backup may list no members, or may have been taken before a member joined
    /// or changed its address.
    /// </summary>
    /// <param name="dialled">The name of the member at whose address the claim was made.</param>
    public bool IsAbout(string dialled, IReadOnlyList<ServerMember> members) => IsProven || (Name == dialled
        && (FormerUrls.Count == 0
            || FormerUrls.Any(url => members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, url)))));

    /// <summary>
    /// Returns as many URLs from the start of the list as fit in <see cref="FormerCharsMax"/>. The first URL is
    /// included even if it is too long.
    /// </summary>
    private static Uri[] TakeWithinLimit(IEnumerable<Uri> urls)
    {
        List<Uri> taken = [];
        var chars = 0;
        foreach (var url in urls)
        {
            chars += url.AbsoluteUri.Length + 1;
            if (chars <= FormerCharsMax || taken.Count == 0)
            {
                taken.Add(url);
            }
        }

        return [.. taken];
    }
}

using Kvorum.Node;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Cluster;

/// <summary>Keeps the membership's entry for this node in line with the node's name and URLs.</summary>
/// <param name="tls">The credentials for requests to peer ports.</param>
internal sealed class AddressPublisher(
    IServerKvorum node, ServerOptions options, LiveCredentials tls, ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan RepublishDelayMax = TimeSpan.FromSeconds(30);

    private readonly string _ownPeerUrl = MemberUrl.Stored(MemberUrl.OwnPeerUrl(options));
    private volatile bool _isPeerUrlPublished;
    private long _publishedAt;
    private TimeSpan _republishDelay = TimeSpan.Zero;

    /// <summary>
    /// Whether a committed membership has listed this node's peer URL at any time since this process caught up. Until
    /// then, the node overwrites any other URL in its own entry. If the URL changes afterwards, an operator has run
    /// 'member update' to prepare a restart at a new address. The node must not revert that change, because peers may
    /// have no other way to find it after the restart.
    /// </summary>
    public bool IsPeerUrlPublished => _isPeerUrlPublished;

    /// <summary>
    /// Checks this node's listed peer URL at every status change. Polling alone could miss that the correct URL was
    /// listed briefly, and would then mistake an operator's later 'member update' for an outdated URL.
    /// </summary>
    public void Follow(INode running) => _ = running.WaitForAsync(ObservePeerUrl);

    public bool IsAddressOutdated(NodeStatus status)
    {
        var self = status.Members.FirstOrDefault(member => member.Node == node.Status.Node);
        if (self.Node == 0 || self.Address is not { } address)
        {
            return false; // This node is not a member yet, or the cluster takes all addresses from flags.
        }

        // An entry without client URLs does not count as outdated, because every peer handshake announces those URLs.
        var own = OwnAddress();
        return address.Name != own.Name || address.PeerUrl != own.PeerUrl
            || (address.ClientUrls.Count > 0 && !address.ClientUrls.SequenceEqual(own.ClientUrls));
    }

    /// <summary>Publishes this node's name and URLs if the membership lists different ones.</summary>
    public async Task PublishAsync(CancellationToken stop)
    {
        ObservePeerUrl(node.Status);
        if (node.Status is not { Leader: not null, IsJoint: false } status || !IsAddressOutdated(status)
            || (_republishDelay > TimeSpan.Zero && time.GetElapsedTime(_publishedAt) < _republishDelay))
        {
            return;
        }

        var own = OwnAddress();
        try
        {
            await ReleaseOwnUrlAsync(own, stop).ConfigureAwait(false);
            var change = new MemberChange(MemberChangeKind.Update, own.Node, own);
            await node.ChangeMembersAsync(change, isDryRun: false, options.RequestTimeout, stop).ConfigureAwait(false);
            _isPeerUrlPublished = true; // The next status may already show an operator's later change.
            logger.ToldAddress(own.PeerUrl);
            _republishDelay = TimeSpan.Zero;
        }
        catch (KvorumException error)
        {
            // Another change is under way, or there is no leader for the moment.
            _publishedAt = time.GetTimestamp();
            _republishDelay = TimeSpan.FromTicks(
                Math.Clamp(_republishDelay.Ticks * 2, TimeSpan.TicksPerSecond, RepublishDelayMax.Ticks));
            logger.AddressNotTold(error.Message);
        }
    }

    /// <summary>
    /// If the membership lists another member with this node's peer URL, clears that member's URL. Otherwise two
    /// members that have swapped addresses would each wait for the other to give up its old URL.
    /// </summary>
    private async Task ReleaseOwnUrlAsync(MemberAddress own, CancellationToken stop)
    {
        if (Holder() is null)
        {
            return;
        }

        // First confirm that the URL really leads to this node. Then catch up, because the other member may have
        // published a new address while this node was down.
        var at = await PeerHttp.IdentifyAsync(MemberUrl.OwnPeerUrl(options), tls, options.ClusterScope, stop)
            .ConfigureAwait(false);
        await CatchUpAsync(stop).ConfigureAwait(false);
        if (at?.Hello.Node == own.Node && Holder() is { } holder)
        {
            var change = new MemberChange(MemberChangeKind.Update, holder.Node, holder with { PeerUrl = "" });
            await node.ChangeMembersAsync(change, isDryRun: false, options.RequestTimeout, stop).ConfigureAwait(false);
        }

        MemberAddress? Holder() => node.Status.Members.Select(member => member.Address)
            .FirstOrDefault(other => other?.PeerUrl == own.PeerUrl && other.Node != own.Node);
    }

    /// <summary>Waits until this node has applied everything that is committed, even under the CORRUPT alarm.</summary>
    private async Task CatchUpAsync(CancellationToken stop) =>
        await node.AlarmsAsync(options.RequestTimeout, stop).ConfigureAwait(false);

    private bool ObservePeerUrl(NodeStatus status)
    {
        // Until the node is warm, its log can end at an outdated membership. The URL must be committed too, because a
        // new leader can replace an uncommitted entry.
        if (status is { Phase: StartPhase.Warm, Leader: not null }
            && ListedPeerUrl(status) == _ownPeerUrl && status.CommittedPeerUrl == _ownPeerUrl)
        {
            _isPeerUrlPublished = true;
        }

        return _isPeerUrlPublished;
    }

    private static string? ListedPeerUrl(NodeStatus status) =>
        status.Members.FirstOrDefault(member => member.Node == status.Node).Address?.PeerUrl;

    private MemberAddress OwnAddress() => new(
        node.Status.Node,
        options.Name,
        _isPeerUrlPublished && ListedPeerUrl(node.Status) is { Length: > 0 } listed ? listed : _ownPeerUrl,
        [.. options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/'))]);
}

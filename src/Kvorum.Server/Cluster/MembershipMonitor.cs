using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// Periodically checks that this node is still a member, and that the membership lists its current addresses.
/// </summary>
internal sealed class MembershipMonitor(
    IKvorum node, ServerOptions options, Func<IReadOnlyList<string>> rejectingPeers, ILogger logger,
    TimeProvider time)
{
    /// <summary>
    /// Part of the message that a removed node prints. Parent processes of every release look for this text in a node's
    /// output to detect its removal.
    /// </summary>
    public const string RemovedText = "was removed from cluster";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long a node keeps running after its log records its removal, so that the other members can learn of the
    /// change.
    /// </summary>
    private static readonly TimeSpan RemovedFor = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long peers must reject this node before it considers itself removed. The delay is needed because a peer may
    /// not yet know of a newly added node.
    /// </summary>
    private static readonly TimeSpan DisownedFor = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan RepublishDelayMax = TimeSpan.FromSeconds(30);

    private readonly TaskCompletionSource<string> _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly string _ownPeerUrl = MemberUrl.Stored(MemberUrl.OwnPeerUrl(options));
    private long? _removedSince;
    private long? _disownedSince;
    private long _publishedAt;
    private int _metadataFormat = Kv.ClusterVersion.Initial;

    /// <summary>
    /// Whether a committed membership has listed this node's peer URL at any time since this process started. If the
    /// listed URL changes after that, an operator has run 'member update' to prepare a restart at a new address. The
    /// node must not revert that change, because peers may have no other way to find it after the restart.
    /// </summary>
    private volatile bool _isPeerUrlPublished;
    private TimeSpan _republishDelay = TimeSpan.Zero;

    /// <summary>The credentials for requests to peer ports.</summary>
    public LiveCredentials Tls { get; init; } = LiveCredentials.None;

    /// <summary>Completes with an explanation when this node is no longer a member.</summary>
    public Task<string> Removed => _removed.Task;

    /// <summary>
    /// Whether a committed membership has listed this node's peer URL at any time since this process started. Until
    /// that happens, the node overwrites any other URL that it finds in its own membership entry.
    /// </summary>
    public bool IsPeerUrlPublished => _isPeerUrlPublished;

    /// <summary>
    /// Checks this node's listed peer URL at every status change. Polling alone could miss that the correct URL was
    /// listed briefly, and would then mistake an operator's later 'member update' for an outdated URL.
    /// </summary>
    public void Follow(KvorumNode running) => _ = running.WaitForAsync(status => ObservePeerUrl(running, status));

    public async Task RunAsync(CancellationToken stop)
    {
        while (!_removed.Task.IsCompleted)
        {
            // The only member of a cluster cannot be removed. Poll less often in that case, so that an idle process can
            // sleep.
            var isAlone = node.Status is { Role: NodeRole.Leader, Members.Count: 1 } status
                && !IsAddressOutdated(status)
                && _metadataFormat >= status.RequiredVersion;
            await Task.Delay(isAlone ? 4 * Interval : Interval, time, stop).ConfigureAwait(false);
            CheckForRemoval();
            UpdateMetadataFormat();
            await PublishAddressesAsync(stop).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Stops serving as soon as a peer reports this node's removal, before this node can elect a leader together with
    /// other former members.
    /// </summary>
    public async Task FollowAsync(Task<string> removal, RequestGate gate, CancellationToken stop)
    {
        var peer = await removal.WaitAsync(stop).ConfigureAwait(false);
        gate.Close("it was removed from its cluster");
        End(RemovalText($"reported by {peer}"));
    }

    public void End(string message)
    {
        logger.WasRemoved(message);
        _removed.TrySetResult(message);
    }

    private void UpdateMetadataFormat()
    {
        var required = node.Status.RequiredVersion;
        try
        {
            if (_metadataFormat < required && MemberMetadata.Load(options.DataPath) is { } metadata
                && metadata.Format < required)
            {
                (metadata with { Format = required }).Save(options.DataPath);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Ignore the failure. The stored format number only improves the error message of an older build, and the
            // next start tries again.
        }

        _metadataFormat = required;
    }

    private void CheckForRemoval()
    {
        var now = time.GetTimestamp();
        _removedSince = node.Status.IsRemoved ? _removedSince ?? now : null;
        var disowning = rejectingPeers();
        _disownedSince = disowning.Count > 0 ? _disownedSince ?? now : null;
        if (_removedSince is { } removed && time.GetElapsedTime(removed, now) >= RemovedFor)
        {
            End(RemovalText("recorded in its log"));
        }
        else if (_disownedSince is { } disowned && time.GetElapsedTime(disowned, now) >= DisownedFor)
        {
            End(RemovalText($"reported by {string.Join(", ", disowning)}"));
        }
    }

    private string RemovalText(string source) =>
        $"node {options.Name} {RemovedText} {node.Status.ClusterId:x16} ({source}). "
        + (options.JoinsAutomatically
            ? "With --auto-join, its next start deletes its data and joins as a new member."
            : $"To add it again as a new member, move {options.RootPath} away and start it with --join URL.");

    /// <summary>Publishes this node's name and URLs if the membership lists different ones.</summary>
    private async Task PublishAddressesAsync(CancellationToken stop)
    {
        ObservePeerUrl(node, node.Status);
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

        // First confirm that the URL really leads to this node. Then catch up through a linearizable read, because the
        // other member may have published a new address while this node was down.
        var at = await PeerHttp.IdentifyAsync(MemberUrl.OwnPeerUrl(options), Tls, options.ClusterScope, stop)
            .ConfigureAwait(false);
        await node.AlarmsAsync(options.RequestTimeout, stop).ConfigureAwait(false);
        if (at?.Hello.Node == own.Node && Holder() is { } holder)
        {
            var change = new MemberChange(MemberChangeKind.Update, holder.Node, holder with { PeerUrl = "" });
            await node.ChangeMembersAsync(change, isDryRun: false, options.RequestTimeout, stop).ConfigureAwait(false);
        }

        MemberAddress? Holder() => node.Status.Members.Select(member => member.Address)
            .FirstOrDefault(other => other?.PeerUrl == own.PeerUrl && other.Node != own.Node);
    }

    private bool IsAddressOutdated(NodeStatus status)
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

    private bool ObservePeerUrl(IKvorum running, NodeStatus status)
    {
        // Wait until the node has caught up (IsAuthKnown), because replaying the log takes it through outdated
        // memberships. A heartbeat that precedes the missing entries can still let one through (docs/known-issues.md).
        // The URL must be committed too, because a new leader can replace an uncommitted entry.
        if (status.Leader is not null && running.IsAuthKnown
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

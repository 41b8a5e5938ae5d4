using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Checks, before a node opens its data directory, that starting it does not conflict with a running cluster or with a
/// running copy of the node. <see cref="IdentityRule"/> makes the decisions.
/// </summary>
internal sealed class IdentityCheck(ServerOptions options, ServerTls tls, ILogger logger)
{
    /// <summary>
    /// How long a starting node waits for a response when it checks whether another process is running as the same
    /// node. Only an address that drops packets takes that long. A duplicate that does not respond in time is detected
    /// later, by the members that are connected to it.
    /// </summary>
    private static readonly TimeSpan DuplicateTimeout = TimeSpan.FromSeconds(1);

    private readonly Uri _address = MemberUrl.OwnPeerUrl(options);

    /// <summary>
    /// Returns the identity of a node that is about to start for the first time after a restore from a backup or after
    /// --force-new-cluster.
    /// </summary>
    /// <param name="recorded">
    /// The cluster ids in the node's <see cref="SplitRecord"/>. The node's new cluster must not replace these clusters.
    /// </param>
    public static OwnIdentity AtFirstStart(
        ServerOptions options, MemberMetadata metadata, IReadOnlyList<ulong> recorded) =>
        new(IdentityPhase.FirstStart, metadata.ClusterId, metadata.Node, MemberUrl.OwnPeerUrl(options))
        {
            Process = ProcessLine.None with { SplitClusters = recorded },
            IsUnused = metadata.Members.Count > 1,
            IgnoresRunningCluster = options.IgnoresRunningCluster,
        };

    /// <summary>
    /// Whether the data directory was prepared by a restore or by --force-new-cluster, and no node has run in it since.
    /// </summary>
    public bool IsFirstStart(MemberMetadata metadata) =>
        metadata.Snapshot is not null && !HoldsLog(options.DataPath) && !HoldsLog(options.WalPath ?? options.DataPath);

    /// <summary>
    /// Checks that the old cluster is not still running, by asking the members that this node knows of. It runs before
    /// a node's first start after a restore or after --force-new-cluster.
    /// </summary>
    /// <param name="metadata">The node's metadata in its new cluster.</param>
    /// <exception cref="IOException">The old cluster is running, and has a member at this node's address.</exception>
    public async Task RequireNoPredecessorAsync(MemberMetadata metadata, bool isForced, CancellationToken cancel)
    {
        var recorded = SplitRecord.Read(options.DataPath);
        var own = AtFirstStart(options, metadata, recorded);

        // Contact no other nodes if this node was restored as a member of a multi-node cluster, because this check
        // never refuses to start such a node.
        var known = own is { IsUnused: true, IgnoresRunningCluster: false }
            ? []
            : await KnownMembersAsync(metadata, cancel).ConfigureAwait(false);
        var contacts = Contact.Of(ContactReason.Expected, known)
            .Where(contact => !MemberUrl.IsSameAddress(contact.Url, _address));
        var all = await IdentityProbe.AskAsync(own, contacts, tls.Peers, options.ClusterScope, cancel)
            .ConfigureAwait(false);
        cancel.ThrowIfCancellationRequested();
        var verdicts = all.Select(other => (Other: other, Verdict: IdentityRule.Decide(own, other, all)))
            .Where(one => one.Verdict is not IdentityVerdict.Serve).ToArray();

        // Save the ids of the clusters that were found running. A process supervisor keeps restarting a node whose
        // start was refused. Without this record, a restart while such a cluster is unreachable would succeed, and the
        // node's new cluster would replace it.
        ulong[] clusters = [.. recorded.Union(verdicts.Select(one => one.Other.Cluster))];
        if (verdicts.Length > 0)
        {
            SplitRecord.Save(options.DataPath, clusters);
        }

        if (verdicts is [(var running, IdentityVerdict.YieldToPredecessor), ..])
        {
            throw new IOException(IdentityMonitor.PredecessorText(options, metadata, running, isForced));
        }

        foreach (var cluster in clusters)
        {
            logger.ClusterNotReplaced(cluster.ToString("x16", null), SplitRecord.FileName);
        }
    }

    /// <summary>Probes the node's previous and current peer URLs for another process that runs as this node.</summary>
    /// <returns>The member's metadata with the current URL, which the caller saves.</returns>
    /// <exception cref="IOException">Another process responds as this node.</exception>
    public async Task<MemberMetadata> RequireNoDuplicateAsync(
        MemberMetadata metadata, DirectoryOwner? identity, CancellationToken cancel)
    {
        var last = metadata.MovedTo
            ?? metadata.Members.FirstOrDefault(member => member.Node == metadata.Node)?.PeerUrl ?? _address;
        var own = new OwnIdentity(IdentityPhase.Start, metadata.ClusterId, metadata.Node, _address)
        {
            Incarnation = identity?.SharedIncarnation,
        };

        // Skip the probe if the node has no peers, because a duplicate then cannot disturb any election. Addresses that
        // this node will bind are skipped below, because binding fails if another process listens there.
        var isAlone = identity is not null ? own.Incarnation is null : metadata.Members.Count <= 1;
        Contact[] contacts = isAlone ? [] :
        [
            new(ContactReason.OwnAddress, metadata.Name, metadata.Node, _address),
            new(ContactReason.LastAddress, metadata.Name, metadata.Node, last),
        ];
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(DuplicateTimeout);
        var unbound = contacts.Where(one => !IsBound(one.Url));
        var all = await IdentityProbe.AskAsync(own, unbound, tls.Peers, options.ClusterScope, limit.Token)
            .ConfigureAwait(false);
        cancel.ThrowIfCancellationRequested();
        if (Array.Find(all, other => IdentityRule.Decide(own, other, all) is not IdentityVerdict.Serve) is { } running)
        {
            throw new IOException(IdentityMonitor.DuplicateText(metadata, running.Contact.Url));
        }

        return MemberUrl.IsSameAddress(last, _address) ? metadata : metadata with { MovedTo = _address };
    }

    /// <summary>
    /// Removes the id of the node's own cluster from its <see cref="SplitRecord"/>. The id is recorded there when a
    /// start with --force-new-cluster is refused. The node has since remained a member of that cluster, and the record
    /// could block a later --force-new-cluster.
    /// </summary>
    public void ForgetRefusedForce(MemberMetadata metadata)
    {
        var clusters = SplitRecord.Read(options.DataPath);
        if (clusters.Contains(metadata.ClusterId))
        {
            SplitRecord.Save(options.DataPath, clusters.Except([metadata.ClusterId]));
        }
    }

    private static bool HoldsLog(string directory)
    {
        var log = Path.Combine(directory, "wal");
        return Directory.Exists(log) && Directory.EnumerateFiles(log).Any();
    }

    private bool IsBound(Uri url) => options.ListenPeerUrls.Any(bound => url.Port == bound.Port
        && (url.IsLoopback || (url.HostNameType is not UriHostNameType.Dns && url.Host == bound.Host)));

    /// <summary>
    /// Returns the members to ask whether the old cluster is still running. The old cluster's own members are included
    /// only if one of them had this node's name or address. Otherwise this node is an independent copy, and does not
    /// replace any of them.
    /// </summary>
    private async Task<IEnumerable<ServerMember>> KnownMembersAsync(MemberMetadata metadata, CancellationToken cancel)
    {
        var former = metadata.FormerMembers ?? [];
        var known = options.InitialCluster.Select(one => new ServerMember(one.Name, 0, one.PeerUrl))
            .Concat(metadata.Members);
        if (former.Any(member => member.Name == metadata.Name || MemberUrl.IsSameAddress(member.PeerUrl, _address)))
        {
            return known.Concat(former);
        }

        using var http = MemberClient.Create(MemberClient.NewHandler(tls), options.Auth);
        http.Timeout = PeerLimits.HandshakeTimeout;
        var listed = await Task.WhenAll(options.JoinUrls.Select(
            url => IdentityProbe.TryReadMembersAsync(http, MemberUrl.Stored(url), cancel))).ConfigureAwait(false);
        return known.Concat(listed.SelectMany(members => members ?? []));
    }
}

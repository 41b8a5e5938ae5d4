using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>Applies the <see cref="IdentityRule"/> before a node opens its directory.</summary>
internal sealed class IdentityCheck(ServerOptions options, ServerTls tls, ILogger logger)
{
    /// <summary>
    /// Only an address that drops packets delays the start. A duplicate that is silent for this long is found later, by
    /// the members that are connected to it.
    /// </summary>
    private static readonly TimeSpan DuplicateTimeout = TimeSpan.FromSeconds(1);

    private readonly Uri _address = MemberUrl.OwnPeerUrl(options);

    /// <summary>Describes a restored or forced node that is about to start for the first time.</summary>
    /// <param name="recorded">The clusters in its <see cref="SplitRecord"/>.</param>
    public static OwnIdentity AtFirstStart(
        ServerOptions options, MemberMetadata metadata, IReadOnlyList<ulong> recorded) =>
        new(IdentityPhase.FirstStart, metadata.ClusterId, metadata.Node, MemberUrl.OwnPeerUrl(options))
        {
            Process = ProcessLine.None with { SplitClusters = recorded },
            IsUnused = metadata.Members.Count > 1,
            IgnoresRunningCluster = options.IgnoresRunningCluster,
        };

    /// <summary>Whether the directory comes from a backup or a forced cluster, and no node has run in it.</summary>
    public bool IsFirstStart(MemberMetadata metadata) =>
        metadata.Snapshot is not null && !HoldsLog(options.DataPath) && !HoldsLog(options.WalPath ?? options.DataPath);

    /// <summary>Asks the members that a restored or forced node knows of whether their cluster still works.</summary>
    /// <param name="metadata">Of the node in its new cluster.</param>
    /// <exception cref="IOException">It does, and has a member at this node's address.</exception>
    public async Task RequireNoPredecessorAsync(MemberMetadata metadata, bool isForced, CancellationToken cancel)
    {
        var recorded = SplitRecord.Read(options.DataPath);
        var own = AtFirstStart(options, metadata, recorded);

        // A restore of several members is never refused, so it need not wait for responses.
        var known = own is { IsUnused: true, IgnoresRunningCluster: false }
            ? []
            : await KnownMembersAsync(metadata, cancel).ConfigureAwait(false);
        var contacts = Contact.Of(ContactReason.Expected, known)
            .Where(contact => !MemberUrl.IsSameAddress(contact.Url, _address));
        var all = await IdentityProbe.AskAsync(own, contacts, tls.Peers, cancel).ConfigureAwait(false);
        cancel.ThrowIfCancellationRequested();
        var verdicts = all.Select(other => (Other: other, Verdict: IdentityRule.Decide(own, other, all)))
            .Where(one => one.Verdict is not IdentityVerdict.Serve).ToArray();

        // A supervisor repeats a refused start. It must not replace that cluster during its next power cut.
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

    /// <summary>Asks the node's last and its present peer URL who is there.</summary>
    /// <returns>The member's metadata with the present URL, which the caller saves.</returns>
    /// <exception cref="IOException">This node responds.</exception>
    public async Task<MemberMetadata> RequireNoDuplicateAsync(
        MemberMetadata metadata, DirectoryOwner? identity, CancellationToken cancel)
    {
        var last = metadata.MovedTo
            ?? metadata.Members.FirstOrDefault(member => member.Node == metadata.Node)?.PeerUrl ?? _address;
        var own = new OwnIdentity(IdentityPhase.Start, metadata.ClusterId, metadata.Node, _address)
        {
            Incarnation = identity?.SharedIncarnation,
        };

        // A cluster of one has no votes to confuse. Nobody else has an address that this node could bind.
        Contact[] contacts = (identity is not null ? own.Incarnation is null : metadata.Members.Count <= 1) ? [] :
        [
            new(ContactReason.OwnAddress, metadata.Name, metadata.Node, _address),
            new(ContactReason.LastAddress, metadata.Name, metadata.Node, last),
        ];
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(DuplicateTimeout);
        var all = await IdentityProbe.AskAsync(own, contacts.Where(one => !IsBound(one.Url)), tls.Peers, limit.Token)
            .ConfigureAwait(false);
        cancel.ThrowIfCancellationRequested();
        if (Array.Find(all, other => IdentityRule.Decide(own, other, all) is not IdentityVerdict.Serve) is { } running)
        {
            throw new IOException(IdentityMonitor.DuplicateText(metadata, running.Contact.Url));
        }

        return MemberUrl.IsSameAddress(last, _address) ? metadata : metadata with { MovedTo = _address };
    }

    /// <summary>A member whose --force-new-cluster was refused has stayed, and may need to be forced later.</summary>
    public void ForgetRefusedForce(MemberMetadata metadata)
    {
        if (SplitRecord.Read(options.DataPath) is var clusters && clusters.Contains(metadata.ClusterId))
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

    /// <summary>A copy with a name and an address of its own leaves the members of its source alone.</summary>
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

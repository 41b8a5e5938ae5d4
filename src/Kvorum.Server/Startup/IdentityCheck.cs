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
    public static OwnIdentity AtFirstStart(ServerOptions options, MemberNote note, IReadOnlyList<ulong> recorded) =>
        new(IdentityPhase.FirstStart, note.ClusterId, note.Node, MemberUrl.OwnPeerUrl(options))
        {
            Process = ProcessLine.None with { SplitClusters = recorded },
            IsUnused = note.Members.Count > 1,
            IgnoresRunningCluster = options.IgnoresRunningCluster,
        };

    /// <summary>Whether the directory comes from a backup or a forced cluster, and no node has run in it.</summary>
    public bool IsFirstStart(MemberNote note) =>
        note.Snapshot is not null && !HoldsLog(options.DataPath) && !HoldsLog(options.WalPath ?? options.DataPath);

    /// <summary>Asks the members that a restored or forced node knows of whether their cluster still works.</summary>
    /// <param name="note">Of the node in its new cluster.</param>
    /// <exception cref="IOException">It does, and has a member at this node's address.</exception>
    public async Task RequireNoPredecessorAsync(MemberNote note, bool isForced, CancellationToken cancel)
    {
        var recorded = SplitRecord.Read(options.DataPath);
        var own = AtFirstStart(options, note, recorded);

        // A restore of several members is never refused, so it need not wait for responses.
        var known = own is { IsUnused: true, IgnoresRunningCluster: false }
            ? []
            : await KnownMembersAsync(note, cancel).ConfigureAwait(false);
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
            throw new IOException(IdentityWatch.PredecessorText(options, note, running, isForced));
        }

        foreach (var cluster in clusters)
        {
            logger.ClusterNotReplaced(cluster.ToString("x16", null), SplitRecord.FileName);
        }
    }

    /// <summary>Asks the node's last and its present peer URL who is there.</summary>
    /// <returns>The member's metadata with the present URL, which the caller saves.</returns>
    /// <exception cref="IOException">This node responds.</exception>
    public async Task<MemberNote> RequireNoDuplicateAsync(
        MemberNote note, DirectoryOwner? identity, CancellationToken cancel)
    {
        var last = note.MovedTo ?? note.Members.FirstOrDefault(member => member.Node == note.Node)?.PeerUrl ?? _address;
        var own = new OwnIdentity(IdentityPhase.Start, note.ClusterId, note.Node, _address)
        {
            Incarnation = identity?.SharedIncarnation,
        };

        // A cluster of one has no votes to confuse. Nobody else has an address that this node could bind.
        Contact[] contacts = (identity is not null ? own.Incarnation is null : note.Members.Count <= 1) ? [] :
        [
            new(ContactReason.OwnAddress, note.Name, note.Node, _address),
            new(ContactReason.LastAddress, note.Name, note.Node, last),
        ];
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(DuplicateTimeout);
        var all = await IdentityProbe.AskAsync(own, contacts.Where(one => !IsBound(one.Url)), tls.Peers, limit.Token)
            .ConfigureAwait(false);
        cancel.ThrowIfCancellationRequested();
        if (Array.Find(all, other => IdentityRule.Decide(own, other, all) is not IdentityVerdict.Serve) is { } running)
        {
            throw new IOException(IdentityWatch.DuplicateText(note, running.Contact.Url));
        }

        return MemberUrl.IsSameAddress(last, _address) ? note : note with { MovedTo = _address };
    }

    /// <summary>A member whose --force-new-cluster was refused has stayed, and may need to be forced later.</summary>
    public void ForgetRefusedForce(MemberNote note)
    {
        if (SplitRecord.Read(options.DataPath) is var clusters && clusters.Contains(note.ClusterId))
        {
            SplitRecord.Save(options.DataPath, clusters.Except([note.ClusterId]));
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
    private async Task<IEnumerable<ServerMember>> KnownMembersAsync(MemberNote note, CancellationToken cancel)
    {
        var former = note.FormerMembers ?? [];
        var known = options.InitialCluster.Select(one => new ServerMember(one.Name, 0, one.PeerUrl))
            .Concat(note.Members);
        if (former.Any(member => member.Name == note.Name || MemberUrl.IsSameAddress(member.PeerUrl, _address)))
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

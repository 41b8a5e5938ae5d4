using System.Text;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Implements --auto-join: looks for a running cluster at the initial cluster's peer URLs, and checks this node's
/// membership in it. Every response comes from a linearizable read, so the first one from its own cluster is enough.
/// </summary>
/// <remarks>
/// Without a response, a node starts as an initial member. That cannot split a cluster, because a new cluster elects a
/// leader only after all its initial members have connected.
/// </remarks>
internal sealed class AutoJoin(ServerOptions options, ServerTls tls, ILogger logger, TimeProvider time)
{
    private const string Root = $"http://any{MemberDirectory.MemberDomain}";

    /// <summary>
    /// The timeout for finding a running cluster. It is short because members that have no quorum are slow to respond,
    /// and waiting for them would delay the start of every new cluster.
    /// </summary>
    private static readonly TimeSpan DiscoveryTimeout = TimeSpan.FromSeconds(2);

    private readonly LogThrottle _strangers = new(time);

    /// <summary>
    /// Obtains the member and cluster ids for a node without data from the running cluster, and joins that cluster if
    /// necessary. Returns null if no cluster responds.
    /// </summary>
    /// <exception cref="IOException">The cluster refuses this node.</exception>
    public async Task<MemberMetadata?> TryJoinAsync(CancellationToken cancel)
    {
        var others = options.InitialCluster.Where(member => member.Name != options.Name);
        var initial = MemberMetadata.Initial(options, snapshot: null).ClusterId;
        if (await FindAsync(others, initial, DiscoveryTimeout, cancel).ConfigureAwait(false)
            is not var (listed, speaker, cluster, _))
        {
            return null;
        }

        var own = MemberUrl.OwnPeerUrl(options);
        if (cluster.Members.Any(member => member.Name == options.Name && (member.PeerUrl ?? own) == own))
        {
            return cluster; // Already a member that only lost its data, so no join request or password is needed.
        }

        // The request carries a password, and by now the address could lead elsewhere.
        var peer = listed.PeerUrl;
        using var http = Connect(peer, options.Auth, again => IdentityOf(again) == IdentityOf(speaker));
        return await new JoinClient(options, logger, time).JoinAsync(http, [peer], Root, cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Waits until it can decide whether this node is obsolete. A node is obsolete if its cluster has removed it, or if
    /// it has no data and is waiting for a cluster that will never form.
    /// </summary>
    public async Task<bool> IsObsoleteAsync(MemberMetadata own, Func<NodeStatus> status, CancellationToken cancel)
    {
        if (IsEmpty() && own.ClusterId != MemberMetadata.Initial(options, snapshot: null).ClusterId)
        {
            return true; // The --initial-cluster settings have changed since this node's first start.
        }

        // A single response may reflect an uncommitted membership change. Treat the node as obsolete only if two
        // consecutive responses show that it is not a member.
        var wasMissing = false;
        var id = own.Node.ToString("x16", null);
        while (true)
        {
            var found = await FindAsync(options.InitialCluster, own.ClusterId, ServerLimits.JoinAttemptTimeout, cancel)
                .ConfigureAwait(false);
            if (found is var (_, _, cluster, removed))
            {
                // This node's absence from the member list does not prove that it was removed, because a cluster that
                // was recreated from scratch has the same cluster id. Also require that the node is listed as removed,
                // or that it has no data.
                var isMissing = cluster.ClusterId == own.ClusterId
                    ? cluster.Members.All(member => member.Node != own.Node) && (removed.Contains(id) || IsEmpty())
                    : IsEmpty();
                if (!isMissing || wasMissing)
                {
                    return isMissing;
                }
            }

            wasMissing = found is not null;
            await Task.Delay(ServerLimits.MembershipLagTimeout, time, cancel).ConfigureAwait(false);
        }

        bool IsEmpty() => own is { IsJoined: false, Snapshot: null }
            && status() is { AwaitedVoters.Count: > 0, LastLogIndex: 0, CommitIndex: 0 };
    }

    private static (ulong Cluster, ulong Node, ulong Directory) IdentityOf(ReceivedHello speaker) =>
        (speaker.Hello.ClusterId, speaker.Hello.Node, speaker.Hello.Incarnation);

    private async Task<ClusterResponse?> FindAsync(
        IEnumerable<ClusterMember> members, ulong ownCluster, TimeSpan timeout, CancellationToken cancel)
    {
        using var limit = new CancellationTokenSource(timeout, time);
        using var asking = CancellationTokenSource.CreateLinkedTokenSource(cancel, limit.Token);
        ClusterResponse? first = null;
        var probes = members.Select(member => TryAskAsync(member, ownCluster, asking.Token));
        await foreach (var probe in Task.WhenEach(probes).ConfigureAwait(false))
        {
            first ??= await probe.ConfigureAwait(false);
            if (first is not null)
            {
                await asking.CancelAsync().ConfigureAwait(false);
            }
        }

        cancel.ThrowIfCancellationRequested();
        return first;
    }

    private async Task<ClusterResponse?> TryAskAsync(ClusterMember listed, ulong ownCluster, CancellationToken cancel)
    {
        ReceivedHello speaker = default;
        try
        {
            using var http = Connect(listed.PeerUrl, login: null, Remember);
            var text = await http.GetStringAsync(new Uri($"{Root}/v1/members"), cancel).ConfigureAwait(false);
            var response = new ClusterResponse(
                listed, speaker, JoinClient.Read(text, options.Name, MemberUrl.OwnPeerUrl(options)),
                MembersReport.Parse(Encoding.UTF8.GetBytes(text)).Removed ?? []);
            if (AutoJoinRule.WhyForeign(options, ownCluster, response) is not { } reason)
            {
                return response;
            }

            if (_strangers.IsWorthLogging(reason))
            {
                logger.JoinFailed(listed.PeerUrl, reason);
            }

            return null;
        }
        catch (Exception error) when (error is HttpRequestException or FormatException or OperationCanceledException)
        {
            return null; // Nothing to log here: the peer transport already logs why a member is unreachable.
        }

        bool Remember(ReceivedHello received)
        {
            speaker = received;
            return true;
        }
    }

    private HttpClient Connect(Uri peer, AuthOptions? login, Func<ReceivedHello, bool> isExpected) =>
        MemberClient.Create(
            MemberClient.NewPeerHandler(
                (_, cancel) => PeerHttp.ConnectAsync(peer, tls.Peers, options.ClusterScope, isExpected, cancel)),
            login);
}

using System.Text.Json.Nodes;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Reads the membership from the configured peer URLs, to learn the cluster's id and this node's id. It is used by a
/// node that was added to the cluster before its first start.
/// </summary>
internal sealed class MembershipDiscovery(ServerOptions options, ServerTls tls, ILogger logger, TimeProvider time)
{
    private readonly LogThrottle _failures = new(time);

    /// <exception cref="IOException">This node is not a member, or no peer responded in time.</exception>
    public async Task<MemberMetadata> DiscoverAsync(CancellationToken cancel)
    {
        var peers = options.InitialCluster.Where(member => member.Name != options.Name).ToArray();
        if (peers.Length == 0)
        {
            throw new IOException(
                $"--initial-cluster-state existing: '{options.RootPath}' holds no node data, and --initial-cluster "
                + "lists no other member. If the data was lost, restore it; to join a cluster, use --join URL.");
        }

        var asked = time.GetTimestamp();
        while (true)
        {
            var problem = "";
            foreach (var peer in peers)
            {
                try
                {
                    return MetadataOf(await ReadMembersAsync(peer.PeerUrl, cancel).ConfigureAwait(false), asked);
                }
                catch (Exception error) when (error is HttpRequestException or FormatException
                    || (error is OperationCanceledException && !cancel.IsCancellationRequested))
                {
                    problem = error is OperationCanceledException
                        ? "no response in time"
                        : MemberClient.ProblemOf(error);
                    if (_failures.IsWorthLogging(problem))
                    {
                        logger.JoinFailed(peer.PeerUrl, problem);
                    }
                }
            }

            if (time.GetElapsedTime(asked) > ServerLimits.JoinTimeout)
            {
                throw new IOException(
                    "--initial-cluster-state existing: no member responded within "
                    + $"{ServerLimits.JoinTimeout.TotalSeconds} s: {problem}");
            }

            await Task.Delay(ServerLimits.JoinPause, time, cancel).ConfigureAwait(false);
        }
    }

    private static string EndpointIn(string responseText) => JsonNode.Parse(responseText)?["members"]?.AsArray()
        .SelectMany(member => member?["clientUrls"] as JsonArray ?? []).FirstOrDefault()?.ToString() ?? "URL";

    private async Task<string> ReadMembersAsync(Uri peer, CancellationToken cancel)
    {
        using var http = MemberClient.Create(MemberClient.NewPeerHandler((_, connecting) =>
            PeerHttp.ConnectAsync(peer, tls.Peers, options.ClusterScope, _ => true, connecting)));
        var route = new Uri($"http://any{MemberDirectory.MemberDomain}/v1/members");
        using var response = await http.GetAsync(route, cancel).ConfigureAwait(false);
        var responseText = await response.Content.ReadAsStringAsync(cancel).ConfigureAwait(false);
        return response.IsSuccessStatusCode
            ? responseText
            : throw new FormatException(MemberClient.DetailOf(responseText, (int)response.StatusCode));
    }

    private MemberMetadata MetadataOf(string responseText, long asked)
    {
        var own = MemberUrl.OwnPeerUrl(options);
        var metadata = JoinClient.Read(responseText, options.Name, own);
        var self = metadata.Members.FirstOrDefault(member => member.Name == options.Name);
        var ownText = MemberUrl.WithPort(own);
        if (self is null && time.GetElapsedTime(asked) < ServerLimits.MembershipLagTimeout)
        {
            throw new FormatException($"{options.Name} is not a member yet");
        }

        if (self is null)
        {
            throw new IOException(
                $"{options.Name} is not a member of cluster {metadata.ClusterId:x16}. Add it first: "
                + $"kvorum member add {options.Name} --peer-url {ownText} --endpoints {EndpointIn(responseText)}");
        }

        return self.PeerUrl is null || self.PeerUrl == own
            ? metadata
            : throw new IOException(
                $"Member {options.Name} is registered at {self.PeerUrl}, not at {ownText}: is another node using its "
                + "name? Start it with that address, or remove the member and add it again.");
    }
}

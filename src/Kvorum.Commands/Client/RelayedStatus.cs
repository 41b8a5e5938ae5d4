using System.Text.Json;
using Kvorum.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Requests;

namespace Kvorum.Commands.Client;

/// <summary>
/// Fetches the status of unreachable members through a reachable node. This is needed when the command connects through
/// a forwarded port or a load balancer.
/// </summary>
internal static class RelayedStatus
{
    /// <summary>
    /// Adds status reports for unreachable members, fetched through a reachable node. These reports have
    /// <see cref="NodeReport.Via"/> set, and are for display only, because this process cannot send requests to those
    /// members.
    /// </summary>
    public static async Task<ClusterView> AddAsync(
        ClusterView view, KvorumClient client, TimeSpan timeout, CancellationToken cancel)
    {
        NodeReport[] discovered = [.. view.Nodes.Skip(view.GivenCount)];
        if (discovered.Any(node => node.Problem is null) || ReachesAdvertisedUrls(view)
            || discovered.Select(view.PeerOf).FirstOrDefault(peer => peer is not null) is not { Endpoint: { } url } via)
        {
            return view;
        }

        // Allow extra time, because the relaying node waits up to SilenceMax for a member that hangs.
        var limit = timeout + DashboardLimits.SilenceMax;
        var attempt = await client.SendToAsync(url, RestRequest.Get("/v1/nodes"), limit, cancel).ConfigureAwait(false);
        var reports = attempt.Response is { IsSuccess: true } response ? Parse(response.Body) : [];
        return view with { Nodes = [.. view.Nodes.Take(view.GivenCount), .. discovered.Select(Relayed)] };

        NodeReport Relayed(NodeReport node) =>
            reports.FirstOrDefault(report => report?.NodeId == node.NodeId) is { } found
                ? found.ReceivedFrom(node.Endpoint, default, default) with
                {
                    ClockOffset = null,
                    Via = new(via.Name, node.Problem ?? ""),
                }
                : node;
    }

    /// <summary>
    /// Whether this machine can reach the URLs that the members advertise. If it can, a URL that fails indicates a
    /// problem with that member rather than with the route to the cluster. Reaching only a single loopback URL is not
    /// enough evidence, because that URL may be a forwarded port that happens to have the advertised port number.
    /// </summary>
    private static bool ReachesAdvertisedUrls(ClusterView view)
    {
        var advertised = CallerUrls.Parse(view.Membership?.Members.SelectMany(member => member.ClientUrls) ?? []);
        return view.Answered.Select(node => node.Endpoint).OfType<Uri>()
            .Where(used => advertised.Count(url => CallerUrls.AreSame(url, used)) == 1)
            .ToArray() is not ([] or [{ IsLoopback: true }]);
    }

    private static IReadOnlyList<NodeReport> Parse(byte[] body)
    {
        try
        {
            return ServerJson.Read<NodesResponse>(body).Nodes;
        }
        catch (JsonException)
        {
            return []; // The members are then reported as unreachable.
        }
    }
}

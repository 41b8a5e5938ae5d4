using System.Text.Json;
using Kvorum.Client;
using Kvorum.Server;
using Kvorum.Server.Dashboard;
using Kvorum.Server.Doctor;

namespace Kvorum.Commands.Client;

/// <summary>
/// Fetches the status of unreachable members through a reachable node. This is needed when the command connects through
/// a forwarded port or a load balancer.
/// </summary>
internal static class RelayedStatus
{
    /// <summary>
    /// Adds relayed reports for unreachable members. They are for display only: a node with
    /// <see cref="NodeReport.Via"/> cannot be called from here.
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
    /// Whether this machine can reach the members' advertised URLs, in which case a failing URL indicates a problem
    /// with that member. Reaching only one loopback URL proves nothing, because it may be a forwarded port with the
    /// same number.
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

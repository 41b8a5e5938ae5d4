using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// <c>GET /v1/nodes</c>: the status of every member that responds, for clients that can reach only this node.
/// </summary>
internal sealed class NodesRoute(ServerContext context, Func<NodeReport> ownReport)
{
    private readonly Lock _lock = new();
    private Task<NodeProbeResult[]>? _collection;

    public RestRoute[] Routes() => [new(Verbs.Read, "/v1/nodes", Access.Status, GetAsync)];

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var probes = await CollectAsync().WaitAsync(http.RequestAborted).ConfigureAwait(false);
        var nodes = probes.Select(probe => probe.Report).Where(report => report.Problem is null);
        await JsonResponse.SendAsync(http, new NodesResponse([.. nodes])).ConfigureAwait(false);
    }

    /// <summary>
    /// Fetches the members' status. Concurrent requests share one fetch, so clients cannot exhaust the peers'
    /// connections.
    /// </summary>
    private Task<NodeProbeResult[]> CollectAsync()
    {
        lock (_lock)
        {
            return _collection is { IsCompleted: false } running
                ? running
                : _collection = new FindingsMonitor(context, ownReport).ProbeAllAsync(withSyncs: false, default);
        }
    }
}

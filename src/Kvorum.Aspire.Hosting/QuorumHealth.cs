using System.Net.Sockets;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Aspire.Hosting;

/// <summary>
/// Reports the cluster as healthy while any node is ready, which requires a quorum. The loss of a minority of nodes is
/// not reported as degraded, because <c>WaitFor</c> would then delay applications that the cluster can serve.
/// </summary>
internal sealed class QuorumHealth(KvorumResource cluster) : IHealthCheck
{
    private static readonly HttpClient Http =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(10) };

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        await foreach (var probe in Task.WhenEach(cluster.Nodes.Select(node => IsReadyAsync(node, cancellationToken)))
            .ConfigureAwait(false))
        {
            if (await probe.ConfigureAwait(false))
            {
                return HealthCheckResult.Healthy();
            }
        }

        return HealthCheckResult.Unhealthy("The cluster has no quorum. See the logs of its nodes.");
    }

    private static async Task<bool> IsReadyAsync(KvorumNodeResource node, CancellationToken cancel)
    {
        try
        {
            var url = await node.ClientEndpoint.GetValueAsync(cancel).ConfigureAwait(false);
            using var response = await Http.GetAsync(new Uri($"{url}/readyz"), cancel).ConfigureAwait(false);
            return response.IsSuccessStatusCode;
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}

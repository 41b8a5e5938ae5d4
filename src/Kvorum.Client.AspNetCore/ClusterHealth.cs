using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client;

/// <summary>
/// Whether the cluster answers this program: a linearizable read, as etcdctl's <c>endpoint health</c>.
/// </summary>
internal sealed class ClusterHealth(KvorumClient client, TimeSpan? timeout) : IHealthCheck
{
    private static readonly KeyRange AnyKey = KeyRange.Of("health");

    private readonly ListOptions _options = new() { Limit = 1, IsKeysOnly = true, Timeout = timeout };

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        try
        {
            var read = await client.ListAsync(AnyKey, _options, cancellationToken).ConfigureAwait(false);
            return HealthCheckResult.Healthy($"The cluster is available at revision {read.Revision}.");
        }
        catch (KvorumClientException e)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, e.Message, e);
        }
    }
}

using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client;

/// <summary>
/// Whether the cluster serves this program. It reads no key, so any user passes: the member list needs a quorum, and
/// an empty transaction returns the revision.
/// </summary>
internal sealed class ClusterHealth(KvorumClient client, TimeSpan? timeout) : IHealthCheck
{
    private readonly CallOptions _options = new() { Timeout = timeout };

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        try
        {
            await client.ListMembersAsync(_options, cancellationToken).ConfigureAwait(false);
            var read = await client.CommitAsync(new Transaction(), _options, cancellationToken).ConfigureAwait(false);
            return HealthCheckResult.Healthy($"The cluster is available at revision {read.Revision}.");
        }
        catch (KvorumClientException e)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, e.Message, e);
        }
    }
}

using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client;

/// <summary>
/// Checks that the cluster serves this application. It reads no key, so it needs no permissions: listing the members
/// proves a quorum, and an empty transaction returns the revision. The node itself reports problems that block writes.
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
            return await ProblemsAsync(cancellationToken).ConfigureAwait(false) is [_, ..] problems
                ? HealthCheckResult.Degraded($"The cluster serves reads, but reports: {string.Join(' ', problems)}")
                : HealthCheckResult.Healthy($"The cluster is available at revision {read.Revision}.");
        }
        catch (KvorumClientException e)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, e.Message, e);
        }
    }

    private async Task<IReadOnlyList<string>> ProblemsAsync(CancellationToken cancel)
    {
        try
        {
            return await client.ListProblemsAsync(_options, cancel).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.Reason is "PermissionDenied")
        {
            return []; // Some versions of etcd allow only the root user to read a node's status.
        }
    }
}

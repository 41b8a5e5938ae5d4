using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client;

/// <summary>
/// A health check that tests whether this application can use the cluster. It reads no key, so it needs no permissions.
/// It lists the members to prove that there is a quorum, and runs an empty transaction to get the revision. It then
/// asks the node for any problems that block writes.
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

    private async Task<IReadOnlyList<string>> ProblemsAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await client.ListProblemsAsync(_options, cancellationToken).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.Reason is "PermissionDenied")
        {
            return []; // Some versions of etcd allow only the root user to read a node's status.
        }
    }
}

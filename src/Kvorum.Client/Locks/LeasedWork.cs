namespace Kvorum.Client;

/// <summary>
/// Grants a lease and runs a function that uses it. If the lease is lost, runs the function again with a new lease.
/// </summary>
internal static class LeasedWork
{
    /// <param name="work">
    /// The function to run. Its cancellation token is cancelled when the caller cancels or the lease ends. The object
    /// that it returns takes ownership of the lease. If it returns null, the lease is revoked.
    /// </param>
    /// <param name="limit">Limits how long the work is retried during outages; null for no limit.</param>
    /// <exception cref="KvorumUnavailableException">
    /// The cluster could not be reached in time. Any keys that the work attached to its lease are deleted, at the
    /// latest when the lease expires.
    /// </exception>
    public static Task<T?> RunAsync<T>(
        KvorumClient client, TimeSpan ttl, Func<Lease, CancellationToken, Task<T?>> work,
        CancellationToken cancellationToken,
        WaitLimit? limit = null)
        where T : class
    {
        Lease? last = null;
        return client.ThroughOutagesAsync(
            () => RunAsync(client, NextLeaseAsync, work, limit, cancellationToken), cancellationToken,
            limit?.Over ?? default);

        async Task<Lease> NextLeaseAsync() =>
            last = await GrantAsync(client, ttl, last, limit, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<T?> RunAsync<T>(
        KvorumClient client, Func<Task<Lease>> grant, Func<Lease, CancellationToken, Task<T?>> work, WaitLimit? limit,
        CancellationToken cancellationToken)
        where T : class
    {
        var options = client.Options;
        while (true)
        {
            var lease = await grant().ConfigureAwait(false);
            T? done = null;
            var isUnreachable = false;
            try
            {
                using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lease.Lost);
                done = await work(lease, either.Token).ConfigureAwait(false);
                return done;
            }
            catch (Exception e) when (
                !cancellationToken.IsCancellationRequested && !client.IsClosing && HasEnded(lease)
                && e is OperationCanceledException or KvorumRefusedException)
            {
                // Retry with a new lease. This one was lost, as when the process was paused or the cluster was
                // unavailable for longer than its TTL.
            }
            catch (OperationCanceledException e) when (e.Hides(cancellationToken))
            {
                throw e.With(cancellationToken);
            }
            catch (KvorumOutcomeUnknownException e)
            {
                isUnreachable = true;
                throw Unavailable(e);
            }
            catch (KvorumUnavailableException e)
            {
                isUnreachable = e.IsOutage;
                throw;
            }
            finally
            {
                if (done is null)
                {
                    // Revoke the lease. This deletes its keys, including any key from a put whose outcome is unknown.
                    // Wait for the revocation only for the grace period; after that, it continues in the background.
                    var grace = isUnreachable && options.WaitsThroughOutages ? TimeSpan.Zero : options.WaitGrace;
                    await lease.DisposeAsync().AsTask().WaitAsync(grace, options.Time, limit?.GivenUp ?? default)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        }
    }

    /// <param name="former">
    /// The previous lease, if any. It is revoked before the new lease is granted. Otherwise the caller could wait for a
    /// lock behind its own key from the previous lease.
    /// </param>
    private static async Task<Lease> GrantAsync(
        KvorumClient client, TimeSpan ttl, Lease? former, WaitLimit? limit, CancellationToken cancellationToken)
    {
        try
        {
            if (former is { IsReplaced: false })
            {
                await client.RevokeLeaseAsync(former.Id, Options(), cancellationToken).ConfigureAwait(false);
            }

            return await client.GrantLeaseAsync(ttl, Options(), cancellationToken).ConfigureAwait(false);
        }
        catch (KvorumOutcomeUnknownException e)
        {
            throw Unavailable(e);
        }

        LeaseOptions Options() =>
            new() { EndsWithClient = true, Timeout = limit?.RequestTimeout, IsHedged = limit is { IsShort: true } };
    }

    /// <summary>
    /// Converts an unknown-outcome exception to one that tells the caller that a retry is safe. A retry is safe here
    /// because any key that the work did write is deleted along with its lease.
    /// </summary>
    private static KvorumUnavailableException Unavailable(KvorumOutcomeUnknownException e) =>
        new("No endpoint confirmed the request in time; nothing is held, and it is safe to retry.", e)
        {
            Causes = e.Causes,
        };

    private static bool HasEnded(Lease lease) => lease.Lost.IsCancellationRequested || lease.Left == TimeSpan.Zero;
}

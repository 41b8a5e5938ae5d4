namespace Kvorum.Client;

/// <summary>Runs work on a lease, and restarts it on a new lease if that one is lost.</summary>
internal static class LeasedWork
{
    /// <param name="work">
    /// Its token fires when the caller cancels or the lease ends. Its result takes ownership of the lease; if the
    /// result is null, the lease is revoked.
    /// </param>
    /// <param name="limit">Limits how long the work is retried during outages; null for no limit.</param>
    /// <exception cref="KvorumUnavailableException">
    /// The cluster could not be reached in time. Any keys that the work attached to its lease are deleted, at the
    /// latest when the lease expires.
    /// </exception>
    public static Task<T?> RunAsync<T>(
        KvorumClient client, TimeSpan ttl, Func<Lease, CancellationToken, Task<T?>> work, CancellationToken cancel,
        WaitLimit? limit = null)
        where T : class
    {
        Lease? last = null;
        return client.ThroughOutagesAsync(
            () => RunAsync(client, NextLeaseAsync, work, limit, cancel), cancel, limit?.Over ?? default);

        async Task<Lease> NextLeaseAsync() =>
            last = await GrantAsync(client, ttl, last, limit, cancel).ConfigureAwait(false);
    }

    private static async Task<T?> RunAsync<T>(
        KvorumClient client, Func<Task<Lease>> grant, Func<Lease, CancellationToken, Task<T?>> work, WaitLimit? limit,
        CancellationToken cancel)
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
                using var either = CancellationTokenSource.CreateLinkedTokenSource(cancel, lease.Lost);
                done = await work(lease, either.Token).ConfigureAwait(false);
                return done;
            }
            catch (Exception e) when (
                !cancel.IsCancellationRequested && !client.IsClosing && HasEnded(lease)
                && e is OperationCanceledException or KvorumRefusedException)
            {
                // Retry with a new lease. This one was lost, as when the process was paused or the cluster was
                // unavailable for longer than its TTL.
            }
            catch (OperationCanceledException e) when (e.Hides(cancel))
            {
                throw e.With(cancel);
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
                    // Revoking deletes the lease's keys, including one whose put had an unknown outcome. After the
                    // grace period, the revocation continues in the background.
                    var grace = isUnreachable && options.WaitsThroughOutages ? TimeSpan.Zero : options.WaitGrace;
                    await lease.DisposeAsync().AsTask().WaitAsync(grace, options.Time, limit?.GivenUp ?? default)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        }
    }

    /// <param name="former">
    /// The previous lease. It is revoked first, because otherwise the caller could queue behind its own old key.
    /// </param>
    private static async Task<Lease> GrantAsync(
        KvorumClient client, TimeSpan ttl, Lease? former, WaitLimit? limit, CancellationToken cancel)
    {
        try
        {
            if (former is { IsReplaced: false })
            {
                await client.RevokeLeaseAsync(former.Id, Options(), cancel).ConfigureAwait(false);
            }

            return await client.GrantLeaseAsync(ttl, Options(), cancel).ConfigureAwait(false);
        }
        catch (KvorumOutcomeUnknownException e)
        {
            throw Unavailable(e);
        }

        LeaseOptions Options() =>
            new() { EndsWithClient = true, Timeout = limit?.RequestTimeout, IsHedged = limit is { IsShort: true } };
    }

    /// <summary>
    /// Converts an unknown outcome to an exception that is safe to retry. That is correct here, because any key that
    /// was written is deleted with its lease.
    /// </summary>
    private static KvorumUnavailableException Unavailable(KvorumOutcomeUnknownException e) =>
        new("No endpoint confirmed the request in time; nothing is held, and it is safe to retry.", e)
        {
            Causes = e.Causes,
        };

    private static bool HasEnded(Lease lease) => lease.Lost.IsCancellationRequested || lease.Left == TimeSpan.Zero;
}

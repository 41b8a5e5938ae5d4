namespace Kvorum.Client;

/// <summary>Runs work on a lease, and restarts it on a new lease if that one is lost.</summary>
internal static class LeasedWork
{
    /// <param name="work">
    /// Its token fires when the caller cancels or the lease ends. Its result takes ownership of the lease; if the
    /// result is null, the lease is revoked.
    /// </param>
    /// <param name="limit">How long the work is restarted after outages; null for no limit.</param>
    /// <exception cref="KvorumUnavailableException">
    /// The cluster could not be reached in time. What the work did on its lease is undone, or will be when that ends.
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
                // The process was paused, or the cluster unavailable, for longer than the lease's TTL.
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
    /// The previous lease. It is revoked first, or the caller could wait behind its own key.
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

    /// <summary>Makes an unknown outcome safe to retry: any key that was written expires with its lease.</summary>
    private static KvorumUnavailableException Unavailable(KvorumOutcomeUnknownException e) =>
        new("No endpoint confirmed the request in time; nothing is held, and it is safe to retry.", e)
        {
            Causes = e.Causes,
        };

    private static bool HasEnded(Lease lease) => lease.Lost.IsCancellationRequested || lease.Left == TimeSpan.Zero;
}

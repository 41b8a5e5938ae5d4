namespace Kvorum.Client;

/// <summary>Work that needs a lease, and begins anew with another one when the lease ends under it.</summary>
internal static class LeasedWork
{
    /// <param name="work">
    /// Its token fires when the caller gives up or the lease ends. What it gives owns the lease; null gives it back.
    /// </param>
    /// <param name="limit">Until it is over, the work also begins anew after an outage. Null for none.</param>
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
                // This program was paused, or the cluster away, for longer than the lease lasts.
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
                    // Its keys go, also one whose put is not known. If that takes longer, it goes on unattended.
                    var grace = isUnreachable && options.WaitsThroughOutages ? TimeSpan.Zero : options.WaitGrace;
                    await lease.DisposeAsync().AsTask().WaitAsync(grace, options.Time, limit?.GivenUp ?? default)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        }
    }

    /// <param name="former">It may have outlived an outage, and the caller would wait behind its own key.</param>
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

    /// <summary>Whatever may have arrived is on a lease that nobody renews.</summary>
    private static KvorumUnavailableException Unavailable(KvorumOutcomeUnknownException e) =>
        new("No endpoint confirmed the request in time; nothing is held, and it is safe to retry.", e)
        {
            Causes = e.Causes,
        };

    private static bool HasEnded(Lease lease) => lease.Lost.IsCancellationRequested || lease.Left == TimeSpan.Zero;
}

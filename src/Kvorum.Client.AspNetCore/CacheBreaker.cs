namespace Kvorum.Client;

/// <summary>
/// A circuit breaker: once a cache call finds the cluster unavailable, later calls fail fast until a background read
/// succeeds. Thread-safe.
/// </summary>
/// <param name="probeKey">A key that the cache's user may read.</param>
internal sealed class CacheBreaker(KvorumClient client, Bytes probeKey)
{
    /// <summary>
    /// During an outage, how long a call waits for the background read to find the cluster available again, before the
    /// call fails. The wait lets a call succeed if the outage has only just ended.
    /// </summary>
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan ProbePause = TimeSpan.FromMilliseconds(100);

    private Outage? _outage;

    /// <exception cref="KvorumUnavailableException">The cluster is known to be down; nothing was sent.</exception>
    public async Task<T> RunAsync<T>(Func<Task<T>> call, CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _outage) is { } known)
        {
            var ended = known.Ended.Task;
            await ended.WaitAsync(Grace, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (!ended.IsCompleted)
            {
                throw new KvorumUnavailableException(
                    $"The cluster is still unavailable, so the cache sent no request. {known.Cause.Message}",
                    known.Cause);
            }
        }

        try
        {
            return await call().ConfigureAwait(false);
        }
        catch (KvorumUnavailableException e) when (!e.IsQuotaExceeded)
        {
            var outage = new Outage(e);
            if (Interlocked.CompareExchange(ref _outage, outage, null) is null)
            {
                _ = ProbeAsync(outage);
            }

            throw;
        }
    }

    private async Task ProbeAsync(Outage outage)
    {
        BackgroundCalls.Begin();
        try
        {
            while (!await RespondsAsync().ConfigureAwait(false))
            {
                await Task.Delay(ProbePause).ConfigureAwait(false);
            }
        }
        finally
        {
            Volatile.Write(ref _outage, null);
            outage.Ended.SetResult();
        }
    }

    private async Task<bool> RespondsAsync()
    {
        try
        {
            await client.GetAsync(probeKey).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            // Only unavailability counts as an outage. Any other error is left for later cache calls to report.
            return e is not KvorumUnavailableException;
        }
    }

    private sealed record Outage(KvorumUnavailableException Cause)
    {
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

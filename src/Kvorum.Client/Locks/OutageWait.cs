namespace Kvorum.Client;

/// <summary>Keeps a wait for an item, lock or change going while the cluster is unavailable.</summary>
internal static class OutageWait
{
    /// <summary>
    /// The delay between retries. It is needed because some attempts fail at once, as when DNS resolution fails.
    /// </summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>Retries a call for as long as it fails without effect because of an outage.</summary>
    /// <param name="deadline">Ends the retries: once it is cancelled, the next failure is thrown.</param>
    public static async Task<T> ThroughOutagesAsync<T>(
        this KvorumClient client, Func<Task<T>> call, CancellationToken cancel, CancellationToken deadline = default)
    {
        while (true)
        {
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (KvorumUnavailableException e) when (client.Options.WaitsThroughOutages
                && !deadline.IsCancellationRequested && e.IsOutage)
            {
                await Task.Delay(RetryPause, client.Time, cancel).ConfigureAwait(false);
            }
        }
    }
}

namespace Kvorum.Client;

/// <summary>Lets a call that waits for an item, a lock or a change also wait for the cluster.</summary>
internal static class OutageWait
{
    /// <summary>Some attempts fail at once, as when no name resolves.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>Repeats a call that had no effect.</summary>
    /// <param name="patience">Once it has fired, the next failure is thrown.</param>
    public static async Task<T> ThroughOutagesAsync<T>(
        this KvorumClient client, Func<Task<T>> call, CancellationToken cancel, CancellationToken patience = default)
    {
        while (true)
        {
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (KvorumUnavailableException e) when (client.Options.WaitsThroughOutages
                && !patience.IsCancellationRequested && e.IsOutage)
            {
                await Task.Delay(RetryPause, client.Time, cancel).ConfigureAwait(false);
            }
        }
    }
}

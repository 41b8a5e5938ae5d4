namespace Kvorum.Client;

/// <summary>
/// Retries calls during a cluster outage, so that waiting for a queue item, a lock or a change does not fail.
/// </summary>
internal static class OutageWait
{
    /// <summary>
    /// The delay between retries. It is needed because some attempts fail at once, as when DNS resolution fails.
    /// </summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// Retries a call for as long as it fails because of a cluster outage and is known to have had no effect.
    /// </summary>
    /// <param name="deadline">Ends the retries: once it is cancelled, the next failure is thrown.</param>
    public static async Task<T> ThroughOutagesAsync<T>(
        this KvorumClient client, Func<Task<T>> call, CancellationToken cancellationToken,
        CancellationToken deadline = default)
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
                await Task.Delay(RetryPause, client.Time, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}

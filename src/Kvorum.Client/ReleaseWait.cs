namespace Kvorum.Client;

/// <summary>
/// The second that a host's work gets to release its locks after the host's stop has timed out. Kvorum's hosting
/// packages share one instance per host, so that their waits do not add up. Thread-safe.
/// </summary>
internal sealed class ReleaseWait(TimeProvider time)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly Lazy<long> _beganAt = new(time.GetTimestamp);

    /// <summary>
    /// Completes when the clients hold no lock, leadership or queue item, or a second after the first wait began.
    /// </summary>
    public async Task WaitAsync(IEnumerable<KvorumClient> clients)
    {
        while (clients.Any(client => client.HoldsLocks) && time.GetElapsedTime(_beganAt.Value) + PollInterval < Limit)
        {
            await Task.Delay(PollInterval).ConfigureAwait(false);
        }
    }
}

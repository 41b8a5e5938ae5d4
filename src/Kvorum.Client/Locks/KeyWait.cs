namespace Kvorum.Client;

/// <summary>Waits for a change in a key range.</summary>
internal static class KeyWait
{
    /// <summary>Watches a range until a batch of changes matches the predicate.</summary>
    /// <returns>
    /// False if changes were compacted before they were delivered. The caller must then read the keys again.
    /// </returns>
    public static async Task<bool> ForChangeAsync(
        this KvorumClient client, KeyRange range, WatchOptions options, Predicate<KeyChanges> matches,
        CancellationToken cancellationToken)
    {
        try
        {
            var watch = client.Watch(range, options with { SurvivesCompaction = true });
            await foreach (var reported in watch.WithCancellation(cancellationToken).ConfigureAwait(false))
            {
                if (matches(reported))
                {
                    return true;
                }
            }
        }
        catch (KvorumCompactedException)
        {
            return false;
        }

        return false;
    }
}

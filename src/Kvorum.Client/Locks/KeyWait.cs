namespace Kvorum.Client;

/// <summary>Waiting for one change.</summary>
internal static class KeyWait
{
    /// <summary>Completes with the first changes that are meant.</summary>
    /// <returns>False when changes were compacted before they were told: look again.</returns>
    public static async Task<bool> ForChangeAsync(
        this KvorumClient client, KeyRange range, WatchOptions options, Predicate<KeyChanges> isMeant,
        CancellationToken cancel)
    {
        try
        {
            await foreach (var told in client.Watch(range, options).WithCancellation(cancel).ConfigureAwait(false))
            {
                if (isMeant(told))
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

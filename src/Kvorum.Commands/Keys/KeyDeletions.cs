using Kvorum.Client;

namespace Kvorum.Commands.Keys;

/// <summary>
/// Finds the revisions that deleted a key. Reads cannot find them, so it replays the key's history with a watch.
/// </summary>
/// <param name="until">The last revision to search.</param>
/// <param name="countMax">How many deletions to keep; the oldest are dropped.</param>
internal sealed class KeyDeletions(KvorumClient cluster, Bytes key, long until, int countMax)
{
    /// <summary>The revision of a store's first write.</summary>
    private const long FirstRevision = 2;

    /// <summary>How often progress is requested, because etcd drops the request while a watch catches up.</summary>
    private static readonly TimeSpan AskInterval = TimeSpan.FromMilliseconds(50);

    private readonly Queue<long> _found = new();

    /// <summary>The deletions, oldest first.</summary>
    public IEnumerable<long> Revisions => _found;

    /// <summary>The revision at which the search began, if earlier ones are compacted.</summary>
    public long? CompactedRevision { get; private set; }

    /// <summary>
    /// Whether the server is an etcd whose progress notifications can overtake events. Only an event can end a search
    /// there, so it needs a put at the last revision, and is skipped without one.
    /// </summary>
    public bool IsOnOldEtcd { get; private set; }

    /// <summary>Searches for at most the client's timeout.</summary>
    /// <param name="endsAtPut">Whether the last revision to search wrote the key.</param>
    /// <returns>Why the search failed, in which case the result has gaps; null if it did not.</returns>
    public async Task<string?> SearchAsync(bool endsAtPut, CancellationToken cancel)
    {
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limited.CancelAfter(cluster.Options.Timeout);
        for (var from = FirstRevision; from <= until && (endsAtPut || !IsOnOldEtcd);)
        {
            try
            {
                from = await ReplayAsync(from, limited.Token).ConfigureAwait(false) + 1;
            }
            catch (KvorumCompactedException e) when (e is { IsClusterReplaced: false, CompactedRevision: { } oldest })
            {
                _found.Clear();
                CompactedRevision = oldest;
                from = Math.Max(from + 1, oldest);
            }
            catch (KvorumRefusedException e)
            {
                return e.Message;
            }
            catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
            {
                return "It took longer than --timeout.";
            }
        }

        return null;
    }

    /// <returns>The last revision that it has searched.</returns>
    private async Task<long> ReplayAsync(long from, CancellationToken cancel)
    {
        var watcher = cluster.Watch(KeyRange.Of(key), new WatchOptions
        {
            FromRevision = from,
            SkipsPuts = !IsOnOldEtcd,
            TellsProgress = true,
            GuardsAgainstOldEtcd = !IsOnOldEtcd,
        });
        using var asking = IsOnOldEtcd
            ? null
            : new Timer(_ => _ = watcher.RequestProgressAsync(), null, AskInterval, AskInterval);
        await foreach (var batch in watcher.WithCancellation(cancel).ConfigureAwait(false))
        {
            foreach (var change in batch.Changes.Where(change => change.IsDelete && change.Revision <= until))
            {
                _found.Enqueue(change.Revision);
                if (_found.Count > countMax)
                {
                    _found.Dequeue();
                }
            }

            IsOnOldEtcd |= watcher.IsOnOldEtcd;
            if (batch.Revision >= until || watcher.IsOnOldEtcd)
            {
                break;
            }
        }

        return watcher.Revision;
    }
}

namespace Kvorum.Client;

/// <summary>
/// Lets one idle consumer wait for an item, using a single watch and no stored keys. A node wakes the waiting consumers
/// one at a time, by ending their watches. etcd and releases up to 0.4 instead send every change to all of them. With
/// those servers, a consumer that has lost a race backs off for a random time, and ignores items that other consumers
/// take meanwhile.
/// </summary>
internal sealed class QueueWaiter(KvorumClient client, QueueKeys keys)
{
    public static readonly TimeSpan BackoffMax = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The maximum wait before the queue is read again. A retry delay that is timed by the clock expires without a
    /// watch event, and the last read may have missed such an item.
    /// </summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(30);

    /// <summary>The polling interval of a consumer whose quota allows no watcher.</summary>
    private static readonly TimeSpan PollPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Whether this consumer has seen an available item. If it waits again, it has lost the race for that item.
    /// </summary>
    private bool _hasRaced;

    /// <summary>Completes when the queue should be read again.</summary>
    public async Task WaitAsync(QueueFront front, CancellationToken cancel)
    {
        using var timeout = new CancellationTokenSource(front.Wait < WaitMax ? front.Wait.Value : WaitMax, client.Time);
        using var backoff = new CancellationTokenSource(Timeout.InfiniteTimeSpan, client.Time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel, timeout.Token, backoff.Token);
        var free = new HashSet<Bytes>();
        try
        {
            var options = new WatchOptions { FromRevision = front.Revision + 1, IsIdleConsumer = true };
            _hasRaced |= await client.ForChangeAsync(keys.Watched, options, IsDue, end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            cancel.ThrowIfCancellationRequested();
        }
        catch (KvorumRefusedException e) when (e.IsQuotaExceeded)
        {
            client.Logger.QueueDoesWithout("a watcher", e.Message);
            await Task.Delay(PollPause, client.Time, cancel).ConfigureAwait(false);
        }

        bool IsDue(KeyChanges batch)
        {
            var hadFree = free.Count > 0;
            foreach (var change in keys.ChangesOf(batch.Changes.Select(one => (one.Key, one.Revision, one.IsDelete))))
            {
                if (change.IsFree)
                {
                    free.Add(change.Marker);
                }
                else
                {
                    free.Remove(change.Marker);
                }
            }

            var hasFree = free.Count > 0;
            if (_hasRaced && hadFree != hasFree)
            {
                backoff.CancelAfter(hadFree ? Timeout.InfiniteTimeSpan : BackoffMax * Random.Shared.NextDouble());
            }

            return !_hasRaced && hasFree;
        }
    }
}

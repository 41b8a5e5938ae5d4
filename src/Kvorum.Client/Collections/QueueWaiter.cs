namespace Kvorum.Client;

/// <summary>
/// Lets one idle consumer wait for a queue item, using a single watch and without writing any keys. A Kvorum node wakes
/// waiting consumers one at a time, by ending their watches. etcd and Kvorum releases up to 0.4 instead send every
/// change to all consumers, which then race for each item. With those servers, a consumer that has lost a race backs
/// off for a random time, and ignores items that other consumers take during that time.
/// </summary>
internal sealed class QueueWaiter(KvorumClient client, QueueKeys keys)
{
    public static readonly TimeSpan BackoffMax = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The maximum time to wait before reading the queue again. An item whose retry delay ends at a clock time becomes
    /// available without causing a watch event, and the last read of the queue may not have seen that item.
    /// </summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How often a consumer polls the queue if its user's quota does not allow it to create a watcher.
    /// </summary>
    private static readonly TimeSpan PollPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Whether this consumer has already been woken because an item became available. If the consumer then has to wait
    /// again, another consumer took that item first.
    /// </summary>
    private bool _hasRaced;

    /// <summary>Completes when the queue should be read again.</summary>
    public async Task WaitAsync(QueueFront front, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(front.Wait < WaitMax ? front.Wait.Value : WaitMax, client.Time);
        using var backoff = new CancellationTokenSource(Timeout.InfiniteTimeSpan, client.Time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, timeout.Token, backoff.Token);
        var free = new HashSet<Bytes>();
        try
        {
            var options = new WatchOptions { FromRevision = front.Revision + 1, IsIdleConsumer = true };
            _hasRaced |= await client.ForChangeAsync(keys.Watched, options, IsDue, end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }
        catch (KvorumRefusedException e) when (e.IsQuotaExceeded)
        {
            client.Logger.QueueDoesWithout("a watcher", e.Message);
            await Task.Delay(PollPause, client.Time, cancellationToken).ConfigureAwait(false);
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

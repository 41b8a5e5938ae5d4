namespace Kvorum.Client;

/// <summary>
/// The waits of one idle call. It has one watcher and stores nothing. A node ends that watch when it is this call's
/// turn. etcd and releases up to 0.4 send every change instead: once the call has lost a race, it then gives the others
/// a random head start, and does not look for an item that it sees them take meanwhile.
/// </summary>
internal sealed class QueueWaiter(KvorumClient client, QueueKeys keys)
{
    public static readonly TimeSpan BackoffMax = TimeSpan.FromMilliseconds(100);

    /// <summary>The last look may not have reached every delay that ends by the clock.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(30);

    /// <summary>Between two looks of a consumer that a quota allows no watcher.</summary>
    private static readonly TimeSpan PollPause = TimeSpan.FromSeconds(1);

    /// <summary>The call saw a free item. If it waits again, another consumer got that.</summary>
    private bool _hasRaced;

    /// <summary>Completes when the queue is worth another look.</summary>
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

        bool IsDue(KeyChanges told)
        {
            var hadFree = free.Count > 0;
            foreach (var change in keys.ChangesOf(told.Changes.Select(one => (one.Key, one.Revision, one.IsDelete))))
            {
                _ = change.IsFree ? free.Add(change.Marker) : free.Remove(change.Marker);
            }

            if (_hasRaced && hadFree != free.Count > 0)
            {
                backoff.CancelAfter(hadFree ? Timeout.InfiniteTimeSpan : BackoffMax * Random.Shared.NextDouble());
            }

            return !_hasRaced && free.Count > 0;
        }
    }
}

namespace Kvorum.Client;

/// <summary>The first available items of a queue, without their values.</summary>
/// <param name="Revision">The revision up to which the result reflects all changes.</param>
/// <param name="Wait">
/// The time after which an item may become available without any key changing; null if none can.
/// </param>
internal sealed record QueueFront(KeyValue[] Items, long Revision, TimeSpan? Wait);

/// <summary>
/// Finds the first available items of a queue, by reading the first keys of each key range in which the queue stores
/// items. Thread-safe.
/// </summary>
internal sealed class QueueReader(KvorumClient client, QueueKeys keys)
{
    /// <summary>
    /// The most items that one transaction tries to take. Each item needs one more level of nested transactions, and
    /// the cluster allows at most this many levels.
    /// </summary>
    public const int FrontMax = 16;

    /// <summary>
    /// The number of keys to read per page. It is more than <c>FrontMax</c>, because some of the items may already be
    /// taken by other consumers.
    /// </summary>
    private const int PageKeys = 64;

    private static readonly ListOptions KeysOnly = new() { IsKeysOnly = true, SkipsCount = true };

    private readonly UnorderedItems _unordered = new(client, keys);
    private readonly HeldItems _held = new(client);

    /// <param name="unmovable">
    /// The keys of items that could not be moved to a new key. The position of these items in the queue is given by
    /// their mod revision.
    /// </param>
    /// <param name="isLeftOut">Returns true for those <c>unmovable</c> items that the result must omit.</param>
    public async Task<QueueFront> ReadAsync(
        IReadOnlySet<Bytes> unmovable, Predicate<KeyValue> isLeftOut, CancellationToken cancellationToken)
    {
        // Run both reads concurrently to keep their results fresh. The older a result is, the more of its items other
        // consumers have already taken.
        var first = ReadEnqueuedAsync(unmovable, cancellationToken);
        var second = ReadScheduledAsync(unmovable, cancellationToken);
        await Task.WhenAll(first, second).ConfigureAwait(false);
        var enqueued = await first.ConfigureAwait(false);
        var scheduled = await second.ConfigureAwait(false);
        var byState = scheduled.Items.ToLookup(item => QueueId.Of(item.Key.Span).State is ItemState.Held);
        var held = await _held.FindAbandonedAsync(
            [.. byState[true]], hasOthers: enqueued.Items.Length > 0 || byState[false].Any(), cancellationToken)
            .ConfigureAwait(false);

        // Order the items by the revision at which they joined the queue. For an item that was delayed after a failure,
        // that is the revision of its move to a new key.
        var moving = enqueued.Items.Where(item => !unmovable.Contains(item.Key)).ToArray();
        var positions = byState[false].Concat(held.Items).Where(item => !unmovable.Contains(item.Key))
            .Select(item => (Item: item, Place: QueueId.Of(item.Key.Span).IsAtFront ? 0 : item.CreateRevision))
            .Concat(moving.Select((item, i) => (Item: item, Place: moving[i..].Min(Created))))
            .Concat(enqueued.Items.Concat(byState[false]).Concat(held.Items)
                .Where(item => unmovable.Contains(item.Key) && !isLeftOut(item))
                .Select(item => (Item: item, Place: item.ModRevision)))
            .ToList();
        var rival = positions.Count == 0 ? long.MaxValue : positions.Min(one => one.Place);
        var unordered = await _unordered.ReadAsync(rival, unmovable, cancellationToken).ConfigureAwait(false);

        // Of the items with random ids, ignore those that were created after ReadEnqueuedAsync read its range. Such an
        // item could otherwise be delivered before an earlier item that was also too new for that read.
        positions.AddRange(unordered.Places.Where(one => one.Item.CreateRevision <= enqueued.Revision));
        return new QueueFront(
            [
                .. positions.OrderBy(one => one.Place)
                    .TakeWhile((one, i) => i < FrontMax && (i == 0 || one.Place <= unordered.KnownTo))
                    .Select(one => one.Item),
            ],
            Math.Min(enqueued.Revision, scheduled.Revision), new[] { scheduled.Wait, held.Wait }.Min());

        static long Created(KeyValue item) => item.CreateRevision;
    }

    /// <summary>
    /// Returns whether any failed item is waiting for its retry behind a lease that times the delay. Such a lease
    /// expires by itself, and then no longer counts against the user's lease quota.
    /// </summary>
    public async Task<bool> HasLeasedDelayAsync(CancellationToken cancellationToken)
    {
        var markers = await client.ListAsync(
            keys.MarkersOf(keys.Scheduled), KeysOnly with { Limit = 1 }, cancellationToken)
            .ConfigureAwait(false);
        return markers.Items.Count > 0;
    }

    private async Task<QueueFront> ReadEnqueuedAsync(IReadOnlySet<Bytes> unmovable, CancellationToken cancellationToken)
    {
        var range = keys.Enqueued;
        var listing = client.ListAsync(range, KeysOnly with { Limit = PageKeys }, cancellationToken);
        var marking = client.ListAsync(keys.MarkersOf(range), KeysOnly, cancellationToken);
        await Task.WhenAll(listing, marking).ConfigureAwait(false);
        var page = await listing.ConfigureAwait(false);
        var markers = await marking.ConfigureAwait(false);
        var revision = Math.Min(page.Revision, markers.Revision);
        var taken = markers.Items.Select(marker => marker.Key).ToHashSet();
        var free = new List<KeyValue>();
        while (true)
        {
            free.AddRange(page.Items.Where(item => keys.IsItem(item.Key) && !taken.Contains(keys.MarkerOf(item.Key))));
            if (free.Count(item => !unmovable.Contains(item.Key)) >= FrontMax || !page.HasMore)
            {
                return new QueueFront([.. free.Take(FrontMax + unmovable.Count)], revision, Wait: null);
            }

            range = range with { From = QueueKeys.After(page.Items[^1].Key) };
            var limit = FrontMax + taken.Count + unmovable.Count;
            page = await client.ListAsync(range, KeysOnly with { Limit = limit }, cancellationToken)
                .ConfigureAwait(false);
        }
    }

    /// <returns>
    /// The items in state <see cref="ItemState.Held"/>, and the earliest of the items that failed processing and are
    /// now due for a retry.
    /// </returns>
    private async Task<QueueFront> ReadScheduledAsync(
        IReadOnlySet<Bytes> unmovable, CancellationToken cancellationToken)
    {
        var range = keys.Scheduled;
        var revision = long.MaxValue;
        var due = 0;
        var found = new List<KeyValue>();
        TimeSpan? wait = null;
        for (var limit = FrontMax; ; limit *= 2)
        {
            var page = await client.ListAsync(range, KeysOnly with { Limit = limit }, cancellationToken)
                .ConfigureAwait(false);
            revision = Math.Min(revision, page.Revision);
            if (page.Items.Count == 0)
            {
                return new QueueFront([.. found], revision, wait);
            }

            var next = QueueKeys.After(page.Items[^1].Key);
            var markers = await client.ListAsync(keys.MarkersOf(range with { End = next }), KeysOnly, cancellationToken)
                .ConfigureAwait(false);
            var marked = markers.Items.Select(marker => marker.Key).ToHashSet();
            var isDelayed = false;
            foreach (var item in page.Items.Where(item => keys.IsItem(item.Key)))
            {
                var id = QueueId.Of(item.Key.Span);
                var isMarked = marked.Contains(keys.MarkerOf(item.Key));
                var left = id.State is ItemState.Retry ? id.Time - client.Time.GetUtcNow() : TimeSpan.Zero;

                // Ignore an implausibly long retry delay. It means that the client that scheduled the retry has a clock
                // that is ahead of ours.
                var isEarly = id.IsTimed && left > TimeSpan.Zero && left <= 2 * QueueWriter.DelayMax;
                isDelayed = isEarly || (isMarked && id.State is ItemState.Retry && item.Version == 1);
                wait ??= isEarly ? left : null;
                if (!isEarly && !isMarked)
                {
                    found.Add(item);
                    due += id.State is ItemState.Held || unmovable.Contains(item.Key) ? 0 : 1;
                }
            }

            if (isDelayed || due >= FrontMax || !page.HasMore)
            {
                // Stop at the first item whose retry is not due yet, because the items after it are due even later.
                return new QueueFront([.. found], revision, wait);
            }

            range = range with { From = next };
        }
    }
}

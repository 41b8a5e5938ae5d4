namespace Kvorum.Client;

/// <summary>
/// Finds the oldest of the queue items that have random ids. Releases up to 0.4 enqueue items with such ids. Finding
/// the oldest requires a scan of all these items, so the scan's result is cached until the items in it have been
/// consumed. Thread-safe.
/// </summary>
internal sealed class UnorderedItems(KvorumClient client, QueueKeys keys)
{
    /// <summary>
    /// The maximum number of keys that one scan returns, not counting items that consumers have reserved.
    /// </summary>
    private const int ScanKeysMax = 1_024;

    /// <summary>
    /// The number of items checked per transaction. A transaction may have 128 operations, and each item needs two.
    /// </summary>
    private const int CheckKeysMax = 64;

    private static readonly ListOptions KeysOnly = new() { IsKeysOnly = true };

    private Scan _scan = new([], 0, default);

    /// <param name="rival">
    /// The queue position of the first item that has an ordered id rather than a random one.
    /// </param>
    /// <returns>
    /// <c>Places</c> holds the first available items with their queue positions. <c>KnownTo</c> is the position up to
    /// which the scan is complete: it found every earlier item that no consumer has ever taken.
    /// </returns>
    public async Task<(List<(KeyValue Item, long Place)> Places, long KnownTo)> ReadAsync(
        long rival, IReadOnlySet<Bytes> skipped, CancellationToken cancellationToken)
    {
        var scan = Volatile.Read(ref _scan);
        if (!scan.Replaced.IsCancellationRequested)
        {
            var (free, rest) = await CheckAsync([.. scan.Keys.Where(key => !skipped.Contains(key))], cancellationToken)
                .ConfigureAwait(false);
            Interlocked.CompareExchange(ref _scan, scan with { Keys = rest }, scan);
            if (Math.Min(rival, free.Count == 0 ? long.MaxValue : free.Min(PositionOf)) <= scan.KnownTo)
            {
                return Result(free, scan.KnownTo);
            }
        }

        var replaced = client.ClusterReplaced;
        var any = await client.ListAsync(
            keys.Unordered, KeysOnly with { Limit = 1, SkipsCount = true }, cancellationToken)
            .ConfigureAwait(false);
        if (any.Items.Count == 0)
        {
            Volatile.Write(ref _scan, new Scan([], any.Revision, replaced));
            return ([], any.Revision);
        }

        var markers = await client.ListAsync(keys.MarkersOf(keys.Unordered), KeysOnly, cancellationToken)
            .ConfigureAwait(false);
        var marked = markers.Items.ToDictionary(marker => marker.Key);
        var page = await ListOldestAsync(ScanKeysMax + marked.Count + skipped.Count, cancellationToken)
            .ConfigureAwait(false);
        var items = page.Items.Where(item => !IsDelay(marked.GetValueOrDefault(keys.MarkerOf(item.Key))))
            .Where(item => !skipped.Contains(item.Key)).OrderBy(PositionOf).ToList();
        var knownTo = page.HasMore ? page.Items[^1].CreateRevision : page.Revision;
        Volatile.Write(ref _scan, new Scan([.. items.Select(item => item.Key)], knownTo, replaced));
        return Result(items.Where(item => !marked.ContainsKey(keys.MarkerOf(item.Key))), knownTo);
    }

    /// <summary>
    /// Returns an item's position in the queue. That is its create revision during the first two attempts to process
    /// it, and its mod revision afterwards.
    /// </summary>
    private static long PositionOf(KeyValue item) =>
        item.Version > QueueWriter.AttemptsInPlace ? item.ModRevision : item.CreateRevision;

    /// <summary>
    /// Whether an item's marker key means that the item is waiting for a retry, rather than reserved. Release 0.4
    /// rewrites the marker when an attempt fails, so its version is then above 1.
    /// </summary>
    private static bool IsDelay(KeyValue? marker) => marker is { Version: > 1 };

    private static (List<(KeyValue, long)>, long) Result(IEnumerable<KeyValue> free, long knownTo) =>
        ([.. free.OrderBy(PositionOf).Take(QueueReader.FrontMax).Select(item => (item, PositionOf(item)))], knownTo);

    /// <summary>Lists the oldest items, however many older keys of other collections lie among them.</summary>
    private async Task<KeyPage> ListOldestAsync(int limit, CancellationToken cancellationToken)
    {
        var oldest = KeysOnly with { Order = KeyOrder.CreateRevision, Limit = limit };
        var page = await client.ListAsync(keys.Unordered, oldest, cancellationToken).ConfigureAwait(false);
        List<KeyValue> own = [.. page.Items.Where(item => keys.IsItem(item.Key))];
        if (!page.HasMore || own.Count == page.Items.Count)
        {
            return page with { Items = own };
        }

        own.Clear();
        var revision = await new OwnKeys(client, keys.Unordered, keys.IsItem).ListAsync(own.Add, cancellationToken)
            .ConfigureAwait(false);
        return page with
        {
            Items = [.. own.OrderBy(item => item.CreateRevision).Take(limit)],
            HasMore = own.Count > limit,
            Revision = revision,
        };
    }

    /// <returns>
    /// <c>Free</c> holds the first items in <c>known</c> that are still available. <c>Keys</c> is <c>known</c> without
    /// the items that were found to be deleted or waiting for a retry.
    /// </returns>
    private async Task<(List<KeyValue> Free, Bytes[] Keys)> CheckAsync(
        Bytes[] known, CancellationToken cancellationToken)
    {
        var free = new List<KeyValue>();
        var kept = new List<Bytes>();
        var at = 0;
        for (; at < known.Length && free.Count < QueueReader.FrontMax; at += CheckKeysMax)
        {
            var reads = known.Skip(at).Take(CheckKeysMax).SelectMany(key => (Step[])
                [Step.List(KeyRange.Of(key), KeysOnly), Step.Get(keys.MarkerOf(key))]);
            var read = await client.CommitAsync(new Transaction().Then([.. reads]), options: null, cancellationToken)
                .ConfigureAwait(false);
            foreach (var pair in read.Steps.Chunk(2))
            {
                if (pair[0].Item is { } item && !IsDelay(pair[1].Item))
                {
                    kept.Add(item.Key);
                    free.AddRange(pair[1].Item is null ? [item] : []);
                }
            }
        }

        return (free, [.. kept, .. known.Skip(at)]);
    }

    /// <param name="Keys">The keys that the scan found, in queue order.</param>
    private sealed record Scan(Bytes[] Keys, long KnownTo, CancellationToken Replaced);
}

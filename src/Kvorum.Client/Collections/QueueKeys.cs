namespace Kvorum.Client;

/// <summary>
/// A change in a queue item's availability: the item became available, or it was reserved, delayed or removed.
/// </summary>
/// <param name="Marker">The item's marker key under <c>taken/</c>.</param>
internal readonly record struct ItemChange(Bytes Marker, long Revision, bool IsFree);

/// <summary>The keys of a queue (docs/layouts.md).</summary>
internal sealed class QueueKeys(string name)
{
    public string Name { get; } = name;

    public Bytes Items { get; } = $"{name}/items/";

    /// <summary>
    /// The prefix of the marker keys. A marker key shows that the item with the same id is reserved or delayed.
    /// Consumers from every Kvorum release skip an item while its marker key exists.
    /// </summary>
    public Bytes Taken { get; } = $"{name}/taken/";

    public Bytes Dead { get; } = $"{name}/dead/";

    public Bytes Errors { get; } = $"{name}/errors/";

    /// <summary>The range that waiting consumers watch. It covers the items and their marker keys.</summary>
    public KeyRange Watched => KeyRange.Between(Items, KeyRange.Prefix(Taken).End);

    /// <summary>
    /// The key range of the items that still have the timestamped key under which they were enqueued. In this range,
    /// keys sort in the order of the queue.
    /// </summary>
    public KeyRange Enqueued =>
        KeyRange.Between(Join(Items, QueueId.First(ItemState.Enqueued)), Join(Items, QueueId.First(ItemState.Held)));

    /// <summary>
    /// The key range that holds the items reserved by consumers (<see cref="ItemState.Held"/>), and after them the
    /// failed items that await a retry. The failed items are sorted by the end of their retry delay.
    /// </summary>
    public KeyRange Scheduled => KeyRange.Between(Enqueued.End, Join(Items, QueueId.First(ItemState.Dead)));

    /// <summary>
    /// The range of items with random ids, whose queue order is given only by their revisions. It also has the keys of
    /// collections with names such as <c>NAME/items/eu</c>.
    /// </summary>
    public KeyRange Unordered => ItemKeys.RangeOf(Items, QueueId.First(ItemState.Dead));

    public static Bytes Join(Bytes folder, Bytes id) => (byte[])[.. folder.Span, .. id.Span];

    /// <summary>Returns the smallest key that sorts after the given one.</summary>
    public static Bytes After(Bytes key) => (byte[])[.. key.Span, 0];

    /// <summary>
    /// Returns the number of the next attempt to process the item. A consumer rewrites the item's key each time it
    /// takes the item, so the key's version counts the attempts since the item moved to this key.
    /// </summary>
    public static long AttemptOf(KeyValue item) => QueueId.Of(item.Key.Span).Attempts + item.Version;

    /// <summary>Counts the items or the dead letters. The server counts those with ordered ids.</summary>
    /// <param name="folder"><see cref="Items"/> or <see cref="Dead"/>.</param>
    public static async Task<long> CountAsync(KvorumClient client, Bytes folder, CancellationToken cancellationToken)
    {
        var random = ItemKeys.RangeOf(folder, QueueId.First(ItemState.Dead + 1));
        var ordered = KeyRange.Between(Join(folder, QueueId.First(ItemState.Enqueued)), random.From);
        var (count, revision) = await new OwnKeys(client, random, key => ItemKeys.IsIn(folder.Span, key.Span))
            .CountAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            // An item with a random id may move to an ordered one, so count both kinds at one revision.
            var options = new ReadOptions { AtRevision = count > 0 ? revision : null };
            return count + await client.CountAsync(ordered, options, cancellationToken).ConfigureAwait(false);
        }
        catch (KvorumCompactedException)
        {
            var all = new OwnKeys(client, ItemKeys.RangeOf(folder), key => ItemKeys.IsIn(folder.Span, key.Span));
            return (await all.CountAsync(cancellationToken).ConfigureAwait(false)).Count;
        }
    }

    public bool IsItem(Bytes key) => ItemKeys.IsIn(Items.Span, key.Span);

    public bool IsLetter(Bytes key) => ItemKeys.IsIn(Dead.Span, key.Span);

    public Bytes MarkerOf(Bytes item) => Join(Taken, item.Memory[Items.Length..]);

    public KeyRange MarkersOf(KeyRange items) => KeyRange.Between(MarkerOf(items.From), MarkerOf(items.End));

    /// <summary>
    /// Converts watch events to changes in the items' availability, in the order in which they must be applied. The
    /// events must cover complete revisions.
    /// </summary>
    public IEnumerable<ItemChange> ChangesOf(IEnumerable<(Bytes Key, long Revision, bool IsDelete)> events) =>
        from change in events
        let isItem = IsItem(change.Key)
        where isItem || ItemKeys.IsIn(Taken.Span, change.Key.Span)
        let isFree = isItem != change.IsDelete

        // Within one revision, sort the changes that make an item unavailable after those that make it available.
        // Otherwise an item that is written or deleted in the same revision as its reservation marker could end up as
        // available.
        orderby change.Revision, isFree descending
        select new ItemChange(isItem ? MarkerOf(change.Key) : change.Key, change.Revision, isFree);

    /// <summary>
    /// Starts a transaction with the condition that the item has not been reserved, changed or removed since it was
    /// read.
    /// </summary>
    public Transaction IfFree(KeyValue item) =>
        new Transaction().If(Condition.ModRevision(item.Key, item.ModRevision), Condition.Missing(MarkerOf(item.Key)));
}

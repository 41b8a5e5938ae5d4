namespace Kvorum.Client;

/// <summary>A change that made an item available, or that took, delayed or removed it.</summary>
/// <param name="Marker">The key of the item's reservation.</param>
internal readonly record struct ItemChange(Bytes Marker, long Revision, bool IsFree);

/// <summary>The keys of a queue (docs/formats.md).</summary>
internal sealed class QueueKeys(string name)
{
    public string Name { get; } = name;

    public Bytes Items { get; } = $"{name}/items/";

    /// <summary>
    /// The prefix of the marker keys, which reserve or delay items. Consumers of every release skip an item while a key
    /// with its id exists under this prefix.
    /// </summary>
    public Bytes Taken { get; } = $"{name}/taken/";

    public Bytes Dead { get; } = $"{name}/dead/";

    /// <summary>The range that waiting consumers watch. It covers the items and their marker keys.</summary>
    public KeyRange Watched => KeyRange.Between(Items, KeyRange.Prefix(Taken).End);

    /// <summary>
    /// The range of items that still have their original, timestamped key. Key order is queue order here.
    /// </summary>
    public KeyRange Enqueued => KeyRange.Between(Items, Join(Items, QueueId.First(ItemState.Held)));

    /// <summary>
    /// The range of <see cref="ItemState.Held"/> items, followed by failed items in the order in which their retry
    /// delays expire.
    /// </summary>
    public KeyRange Scheduled => KeyRange.Between(Enqueued.End, Join(Items, QueueId.First(ItemState.Dead)));

    /// <summary>The range of items with random ids, whose queue order is given only by their revisions.</summary>
    public KeyRange Unordered => KeyRange.Between(Scheduled.End, KeyRange.Prefix(Items).End);

    public static Bytes Join(Bytes folder, Bytes id) => (byte[])[.. folder.Span, .. id.Span];

    /// <summary>Returns the smallest key that sorts after the given one.</summary>
    public static Bytes After(Bytes key) => (byte[])[.. key.Span, 0];

    /// <summary>
    /// Returns the number of the item's next attempt. Each take rewrites the item's key, so the key's version counts
    /// the attempts since the item last moved.
    /// </summary>
    public static long AttemptOf(KeyValue item) => QueueId.Of(item.Key.Span).Attempts + item.Version;

    public Bytes MarkerOf(Bytes item) => Join(Taken, item.Memory[Items.Length..]);

    public KeyRange MarkersOf(KeyRange items) => KeyRange.Between(
        MarkerOf(items.From),
        items.End.Span.StartsWith(Items.Span) ? MarkerOf(items.End) : KeyRange.Prefix(Taken).End);

    /// <summary>
    /// Converts watch events to changes in the items' availability, in the order in which they must be applied. The
    /// events must cover complete revisions.
    /// </summary>
    public IEnumerable<ItemChange> ChangesOf(IEnumerable<(Bytes Key, long Revision, bool IsDelete)> events) =>
        from change in events
        let isItem = change.Key.Span.StartsWith(Items.Span)
        where isItem || change.Key.Span.StartsWith(Taken.Span)
        let isFree = isItem != change.IsDelete

        // Within a revision, apply the changes that make an item unavailable last. An item that is written together
        // with its reservation marker, or deleted together with it, must not end up as available.
        orderby change.Revision, isFree descending
        select new ItemChange(isItem ? MarkerOf(change.Key) : change.Key, change.Revision, isFree);

    /// <summary>
    /// Starts a transaction with the condition that the item has not been reserved, changed or removed since it was
    /// read.
    /// </summary>
    public Transaction IfFree(KeyValue item) =>
        new Transaction().If(Condition.ModRevision(item.Key, item.ModRevision), Condition.Missing(MarkerOf(item.Key)));
}

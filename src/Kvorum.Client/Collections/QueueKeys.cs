namespace Kvorum.Client;

/// <summary>A change that made an item available, or that took, delayed or removed it.</summary>
/// <param name="Marker">The key of the item's reservation.</param>
internal readonly record struct ItemChange(Bytes Marker, long Revision, bool IsFree);

/// <summary>The keys of a queue (docs/formats.md).</summary>
internal sealed class QueueKeys(string name)
{
    public string Name { get; } = name;

    public Bytes Items { get; } = $"{name}/items/";

    /// <summary>Consumers of every release skip an item while its id is also here.</summary>
    public Bytes Taken { get; } = $"{name}/taken/";

    public Bytes Dead { get; } = $"{name}/dead/";

    /// <summary>The items and their markers.</summary>
    public KeyRange Watched => KeyRange.Between(Items, KeyRange.Prefix(Taken).End);

    /// <summary>Items as they were enqueued, whose keys are in the order of the queue.</summary>
    public KeyRange Enqueued => KeyRange.Between(Items, Join(Items, QueueId.First(ItemState.Held)));

    /// <summary>Held items, and then failed ones in the order in which their delays end.</summary>
    public KeyRange Scheduled => KeyRange.Between(Enqueued.End, Join(Items, QueueId.First(ItemState.Dead)));

    /// <summary>Items with random ids, which only their revisions order.</summary>
    public KeyRange Unordered => KeyRange.Between(Scheduled.End, KeyRange.Prefix(Items).End);

    public static Bytes Join(Bytes folder, Bytes id) => (byte[])[.. folder.Span, .. id.Span];

    /// <summary>The first key that can follow.</summary>
    public static Bytes After(Bytes key) => (byte[])[.. key.Span, 0];

    /// <summary>The number of the item's next attempt. Each take writes the key again.</summary>
    public static long AttemptOf(KeyValue item) => QueueId.Of(item.Key.Span).Attempts + item.Version;

    public Bytes MarkerOf(Bytes item) => Join(Taken, item.Memory[Items.Length..]);

    public KeyRange MarkersOf(KeyRange items) => KeyRange.Between(
        MarkerOf(items.From),
        items.End.Span.StartsWith(Items.Span) ? MarkerOf(items.End) : KeyRange.Prefix(Taken).End);

    /// <summary>What the events of whole revisions mean for the items, in the order in which to apply it.</summary>
    public IEnumerable<ItemChange> ChangesOf(IEnumerable<(Bytes Key, long Revision, bool IsDelete)> events) =>
        from change in events
        let isItem = change.Key.Span.StartsWith(Items.Span)
        where isItem || change.Key.Span.StartsWith(Taken.Span)
        let isFree = isItem != change.IsDelete

        // An item that is written with its marker is not free, and a marker that ends with its item frees none.
        orderby change.Revision, isFree descending
        select new ItemChange(isItem ? MarkerOf(change.Key) : change.Key, change.Revision, isFree);

    /// <summary>True while nobody has taken, changed or removed the item since it was read.</summary>
    public Transaction IfFree(KeyValue item) =>
        new Transaction().If(Condition.ModRevision(item.Key, item.ModRevision), Condition.Missing(MarkerOf(item.Key)));
}

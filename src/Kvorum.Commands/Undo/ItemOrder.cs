using System.Buffers;
using System.Text;
using System.Text.RegularExpressions;
using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>
/// Finds the list and queue items that an undo would leave out of order. Items are ordered by revision, so an item that
/// the undo recreates goes to the end. To restore the order, all items that used to follow it must be rewritten too,
/// which moves them behind it. Watchers see each rewrite, so only keys that look like list or queue items are
/// rewritten.
/// </summary>
internal sealed partial class ItemOrder
{
    private static readonly SearchValues<char> HexDigits = SearchValues.Create("0123456789abcdef");

    /// <summary>
    /// The past and current positions of each collection's items. A missing item has no current position.
    /// </summary>
    private readonly Dictionary<Bytes, List<(ListPosition Then, ListPosition? Now)>> _items = [];

    /// <summary>
    /// For each collection, the first item that the undo must recreate or move to restore the original order. The item
    /// is identified by its position at the revision being restored.
    /// </summary>
    private readonly Dictionary<Bytes, ListPosition> _firstDisplaced = [];

    /// <summary>The folders in which a key looks like an item only by chance, as one among many hashes does.</summary>
    private readonly HashSet<Bytes> _foreign = [];

    /// <summary>Whether the key looks like an item of a Kvorum list or queue, with random digits in its id.</summary>
    public static bool IsOfKvorum(Bytes key) => KvorumItem().IsMatch(NameOf(key)) && !HasState(key);

    /// <summary>
    /// Whether the key looks like an item of etcd's Queue recipe, whose keys end in the Unix time in nanoseconds.
    /// </summary>
    public static bool IsOfEtcd(Bytes key) => EtcdItem().IsMatch(NameOf(key));

    /// <summary>
    /// Returns an item's sort position in its collection. Items of etcd's Queue recipe are ordered by mod revision. All
    /// other items, including lock waiters, are ordered by creation.
    /// </summary>
    public static ListPosition ListPositionOf(KeyValue item) =>
        IsOfEtcd(item.Key) ? new(item.ModRevision, 0) : ItemKeys.PositionOf(item);

    /// <summary>
    /// Parses, from the key of a Kvorum collection item, the item's index among the items created in the same revision.
    /// Returns 0 for any other key.
    /// </summary>
    public static int IndexOf(Bytes key)
    {
        var name = NameOf(key);
        return KvorumItem().IsMatch(name) ? Convert.ToInt32(name[^4..], 16) : 0;
    }

    /// <summary>
    /// Returns the marker key that exists while a consumer processes this queue item; null if the key is not a queue
    /// item.
    /// </summary>
    public static Bytes? TakenKeyOf(Bytes key)
    {
        var folder = key.Span[..(key.Span.LastIndexOf((byte)'/') + 1)];
        return folder.EndsWith("/items/"u8)
            ? (byte[])[.. folder[..^"items/".Length], .. "taken/"u8, .. key.Span[folder.Length..]]
            : default(Bytes?);
    }

    public void Add(KeyValue? then, KeyValue? now)
    {
        if (then is not null && NameOf(then.Key) is { Length: QueueId.Length } name && !KvorumItem().IsMatch(name)
            && QueueId.Of(then.Key.Span).State is ItemState.Enqueued && !name.AsSpan().ContainsAnyExcept(HexDigits))
        {
            _foreign.Add(then.Key.Span[..^name.Length].ToArray());
        }

        if (then is null || CollectionOf(then, now) is not { } collection)
        {
            return;
        }

        if (!_items.TryGetValue(collection, out var items))
        {
            items = [];
            _items[collection.ToArray()] = items;
        }

        // Treat an existing key that looks like an etcd queue item as still being at its past position. The key may
        // just be an ordinary numeric id, so other items are moved only if it is missing, not if it was modified.
        items.Add((ListPositionOf(then), now is null ? null : ListPositionOf(IsOfEtcd(then.Key) ? then : now)));
    }

    /// <summary>
    /// Finds the first missing or out-of-order item of each collection. Call it after the last <see cref="Add"/>.
    /// </summary>
    /// <returns>Whether any collection has such an item.</returns>
    public bool FindDisplaced()
    {
        foreach (var (collection, items) in _items.Where(one => !_foreign.Contains(one.Key)))
        {
            items.Sort();
            var staying = items.TakeWhile((item, i) => item.Now is not null
                && (i == 0 || item.Now > items[i - 1].Now || item.Then == items[i - 1].Then)).Count();
            if (staying < items.Count)
            {
                _firstDisplaced[collection] = items[staying].Then;
            }
        }

        return _firstDisplaced.Count > 0;
    }

    public bool IsDisplaced(KeyValue then, KeyValue now) => CollectionOf(then, now) is { } collection
        && _firstDisplaced.TryGetValue(collection, out var first) && ListPositionOf(then) >= first
        && MovedItems.CanMove(now.Key);

    /// <returns>
    /// The key prefix of the item's list or queue. Null if the key is not an item or has a lease, because leased keys
    /// (such as the markers of items in progress) are never moved.
    /// </returns>
    private static Bytes? CollectionOf(KeyValue then, KeyValue? now)
    {
        if (then.LeaseId != 0 || now is { LeaseId: not 0 })
        {
            return default;
        }

        var name = NameOf(then.Key);
        return IsOfKvorum(then.Key) || EtcdItem().IsMatch(name)
            ? new Bytes(then.Key.Memory[..^name.Length])
            : default(Bytes?);
    }

    /// <summary>Whether the key is that of a held or failed queue item, whose id has a lease or a time.</summary>
    private static bool HasState(Bytes key) =>
        TakenKeyOf(key) is not null && QueueId.Of(key.Span).State is not ItemState.Enqueued;

    private static string NameOf(Bytes key) =>
        Encoding.Latin1.GetString(key.Span[(key.Span.LastIndexOf((byte)'/') + 1)..]);

    /// <summary>Matches an item name from <see cref="ItemKeys"/>: a random UUID and an index below 128.</summary>
    [GeneratedRegex("^[0-9a-f]{12}4[0-9a-f]{19}00[0-7][0-9a-f]$")]
    private static partial Regex KvorumItem();

    [GeneratedRegex("^[12][0-9]{18}$")]
    private static partial Regex EtcdItem();
}

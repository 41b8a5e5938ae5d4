using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>A list that processes can append to and follow concurrently. Thread-safe; keeps no local copy.</summary>
/// <remarks>
/// <para>After an append completes, its items are in the list exactly once, after those of all earlier completed
/// appends, even if nodes fail. Items appended together are adjacent, and all readers see the same order.</para>
/// <para>After a <see cref="KvorumOutcomeUnknownException"/> or a cancellation, an item is appended either once,
/// possibly later, or not at all.</para>
/// <para>Each item is a key <c>NAME/ID</c>, and other keys under <c>NAME/</c> are left alone. An append costs one
/// write, whatever the list's length; a read loads the whole list. There is no access by index: save a
/// <see cref="ListPosition"/> to resume from an item.</para>
/// </remarks>
public sealed class DistributedList<T>
    where T : notnull
{
    private readonly KvorumClient _client;
    private readonly ValueCodec<T> _codec;
    private readonly string _prefix;
    private readonly Bytes _folder;
    private readonly KeyRange _range;
    private readonly OwnKeys _keys;

    /// <param name="name">Items are stored under <c>NAME/</c>.</param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public DistributedList(KvorumClient client, string name)
        : this(client, name, new JsonValueSerializer<T>())
    {
    }

    /// <param name="name">Items are stored under <c>NAME/</c>.</param>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    public DistributedList(KvorumClient client, string name, JsonTypeInfo<T> type)
        : this(client, name, new JsonValueSerializer<T>(type))
    {
    }

    /// <param name="name">Items are stored under <c>NAME/</c>.</param>
    /// <param name="serializer">Converts values to and from bytes.</param>
    public DistributedList(KvorumClient client, string name, IValueSerializer<T> serializer)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _client = client;
        _codec = new ValueCodec<T>(serializer, client.ChangedValues);
        _prefix = $"{name}/";
        _folder = _prefix;
        _range = ItemKeys.RangeOf(_folder);
        _keys = new OwnKeys(client, _range, IsOwn);
    }

    /// <summary>Appends an item. Completes when a majority of the nodes has it on disk.</summary>
    /// <returns>The item's position.</returns>
    public Task<ListPosition> AppendAsync(T item, CancellationToken cancellationToken = default) =>
        AppendAsync([item], cancellationToken);

    /// <summary>Atomically appends 1 to 128 items, adjacent and in this order.</summary>
    /// <returns>The first item's position.</returns>
    public async Task<ListPosition> AppendAsync(IReadOnlyList<T> items, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(items);
        var append = ItemKeys.Append(_prefix, [.. items.Select(_codec.Encode)]);
        var result = await _client.CommitAsync(append, options: null, cancellationToken).ConfigureAwait(false);
        return new ListPosition(result.Revision, 0);
    }

    /// <summary>Reads the whole list into memory, at a single revision.</summary>
    /// <exception cref="KvorumUnreadableValueException">
    /// An item cannot be deserialized; the message names its key.
    /// </exception>
    public async Task<IReadOnlyList<ListItem<T>>> ReadAsync(CancellationToken cancellationToken = default) =>
        (await ReadAsync(after: null, mayResume: false, cancellationToken).ConfigureAwait(false)).Items;

    /// <summary>Counts the items, by reading their keys.</summary>
    public async Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        (await _keys.CountAsync(cancellationToken).ConfigureAwait(false)).Count;

    /// <summary>
    /// Reads the list, yields the items after a position in order, and then yields new items as they are appended,
    /// without gaps or duplicates.
    /// </summary>
    /// <param name="after">The position of the last item already seen; null to start with the first item.</param>
    /// <remarks>
    /// An item that is removed before it is yielded may be skipped. A slow reader is safe, because unread items stay in
    /// the cluster. An outage does not end the enumeration.
    /// </remarks>
    /// <exception cref="KvorumUnreadableValueException">
    /// An item cannot be deserialized; the message names its key.
    /// </exception>
    /// <exception cref="KvorumCompactedException">
    /// The cluster was restored or replaced: yielded items may be gone, and positions may repeat.
    /// </exception>
    public async IAsyncEnumerable<ListItem<T>> FollowAsync(
        ListPosition? after = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var last = after;
        var replaced = CancellationToken.None;
        while (true)
        {
            var (items, revision) = await _client
                .ThroughOutagesAsync(() => ReadAsync(last, mayResume: true, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            replaced = !replaced.IsCancellationRequested
                ? _client.ClusterReplaced
                : throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
            foreach (var item in items)
            {
                last = item.Position;
                yield return item;
            }

            var options = new WatchOptions
            {
                FromRevision = revision + 1,
                SkipsDeletes = true,
                Replaced = replaced,
                SurvivesCompaction = true,
            };
            await using var changes = _client.Watch(_range, options).GetAsyncEnumerator(cancellationToken);
            while (await NextAsync(changes).ConfigureAwait(false) is { } batch)
            {
                foreach (var item in batch)
                {
                    last = item.Position;
                    yield return item;
                }
            }
        }
    }

    /// <summary>Removes an item.</summary>
    /// <returns>Whether this list had the item.</returns>
    public Task<bool> RemoveAsync(ListItem<T> item, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(item);
        return IsOwn(item.Key) ? _client.DeleteAsync(
            item.Key, options: null, cancellationToken) : Task.FromResult(false);
    }

    /// <summary>
    /// Removes all items that exist when the call begins. That is atomic for up to 128 items. A longer list may take
    /// several writes, oldest items first, if it is appended to meanwhile or shares its prefix with many collections.
    /// </summary>
    /// <returns>The number of items removed.</returns>
    public Task<long> ClearAsync(CancellationToken cancellationToken = default) => _keys.ClearAsync(cancellationToken);

    /// <param name="mayResume">
    /// Whether to continue if a compaction interrupts the read. Items never change, so the only difference is that
    /// items removed in the meantime are missing.
    /// </param>
    private async Task<(IReadOnlyList<ListItem<T>> Items, long Revision)> ReadAsync(
        ListPosition? after, bool mayResume, CancellationToken cancellationToken)
    {
        var found = new List<ListItem<T>>();
        var revision = await _keys.ReadAsync(Add, mayResume, cancellationToken).ConfigureAwait(false);
        return (InOrder(found), revision);

        void Add(KeyValue item)
        {
            if (after is null || ItemKeys.PositionOf(item) > after)
            {
                found.Add(ToItem(item));
            }
        }
    }

    /// <summary>Returns the items appended in the watch's next batch; null if the list must be read again.</summary>
    private async Task<IReadOnlyList<ListItem<T>>?> NextAsync(IAsyncEnumerator<KeyChanges> changes)
    {
        try
        {
            return await changes.MoveNextAsync().ConfigureAwait(false)
                ? InOrder(changes.Current.Changes.Where(change => change.Current.Version == 1 && IsOwn(change.Key))
                    .Select(change => ToItem(change.Current)))
                : null;
        }
        catch (KvorumCompactedException)
        {
            return null; // The missed changes were compacted, but the items still exist.
        }
    }

    private bool IsOwn(Bytes key) => ItemKeys.IsIn(_folder.Span, key.Span);

    private ListItem<T> ToItem(KeyValue item) =>
        new(_codec.Decode(item.Value, item.Key, item.ModRevision), ItemKeys.PositionOf(item), item.Key);

    private static List<ListItem<T>> InOrder(IEnumerable<ListItem<T>> items) =>
        [.. items.OrderBy(item => item.Position)];
}

using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// A list that many programs append to at once and follow as it grows. Thread-safe; keeps nothing in memory.
/// </summary>
/// <remarks>
/// <para><b>Guaranteed</b>: an item whose append has returned is in the list once, after all whose append had returned
/// before, and stays there until it is removed, whatever nodes die. Items appended together stand together. Everybody
/// sees the same order.</para>
/// <para><b>Not guaranteed</b>: after a <see cref="KvorumOutcomeUnknownException"/> or a cancelled call an item may be
/// there or not, now or a little later; once at most.</para>
/// <para>
/// Each item is a key below <c>NAME/</c>. To append costs one write, however long the list is and however many append;
/// to read it costs reading all of it. There is no access by index: who wants to go on somewhere remembers a <see
/// cref="ListPosition"/>.
/// </para>
/// </remarks>
public sealed class DistributedList<T>
    where T : notnull
{
    private readonly KvorumClient _client;
    private readonly ValueCodec<T> _codec;
    private readonly string _prefix;
    private readonly KeyRange _range;

    /// <param name="name">Items have keys below <c>NAME/</c>, which nothing else may use.</param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public DistributedList(KvorumClient client, string name)
        : this(client, name, new JsonValueSerializer<T>())
    {
    }

    /// <param name="name">Items have keys below <c>NAME/</c>, which nothing else may use.</param>
    /// <param name="type">From a source-generated context: works without reflection.</param>
    public DistributedList(KvorumClient client, string name, JsonTypeInfo<T> type)
        : this(client, name, new JsonValueSerializer<T>(type))
    {
    }

    /// <param name="name">Items have keys below <c>NAME/</c>, which nothing else may use.</param>
    /// <param name="serializer">How values become bytes and come back.</param>
    public DistributedList(KvorumClient client, string name, IValueSerializer<T> serializer)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _client = client;
        _codec = new ValueCodec<T>(serializer);
        _prefix = $"{name}/";
        _range = KeyRange.Prefix(_prefix);
    }

    /// <summary>Appends an item. Completes when a majority of the nodes has it on disk.</summary>
    /// <returns>Where it stands.</returns>
    public Task<ListPosition> AppendAsync(T item, CancellationToken cancel = default) => AppendAsync([item], cancel);

    /// <summary>Appends 1 to 128 items, which stand together in this order; all or none of them.</summary>
    /// <returns>Where the first one stands.</returns>
    public async Task<ListPosition> AppendAsync(IReadOnlyList<T> items, CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(items);
        var append = ItemKeys.Append(_prefix, [.. items.Select(_codec.Encode)]);
        var result = await _client.CommitAsync(append, options: null, cancel).ConfigureAwait(false);
        return new ListPosition(result.Revision, 0);
    }

    /// <summary>Reads the whole list as it is at one revision, into memory.</summary>
    /// <exception cref="KvorumUnreadableValueException">An item cannot be read; the message names its key.</exception>
    public async Task<IReadOnlyList<ListItem<T>>> ReadAsync(CancellationToken cancel = default) =>
        (await ReadAsync(default, cancel).ConfigureAwait(false)).Items;

    /// <summary>How many items there are.</summary>
    public Task<long> CountAsync(CancellationToken cancel = default) =>
        _client.CountAsync(_range, options: null, cancel);

    /// <summary>
    /// Tells every item after a position in the order of the list, then goes on with new ones as they come: each once,
    /// none left out. It begins by reading the list.
    /// </summary>
    /// <param name="after">The last one that is not to be told; left out, all are.</param>
    /// <remarks>
    /// An item that is removed before it was told may be left out. A reader may be slow: what it has not taken waits in
    /// the cluster, not here.
    /// </remarks>
    /// <exception cref="KvorumUnreadableValueException">An item cannot be read; the message names its key.</exception>
    /// <exception cref="KvorumCompactedException">
    /// The cluster was restored or replaced: items that were told may be gone, and positions may repeat.
    /// </exception>
    public async IAsyncEnumerable<ListItem<T>> FollowAsync(
        ListPosition? after = null, [EnumeratorCancellation] CancellationToken cancel = default)
    {
        var (last, replaced) = (after, CancellationToken.None);
        while (true)
        {
            var (items, revision) = await ReadAsync(last, cancel).ConfigureAwait(false);
            replaced = !replaced.IsCancellationRequested
                ? _client.ClusterReplaced
                : throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
            foreach (var item in items)
            {
                last = item.Position;
                yield return item;
            }

            var options = new WatchOptions { FromRevision = revision + 1, SkipsDeletes = true, Replaced = replaced };
            await using var changes = _client.Watch(_range, options).GetAsyncEnumerator(cancel);
            while (await NextAsync(changes).ConfigureAwait(false) is { } told)
            {
                foreach (var item in told)
                {
                    last = item.Position;
                    yield return item;
                }
            }
        }
    }

    /// <summary>Removes an item.</summary>
    /// <returns>Whether it was there.</returns>
    public Task<bool> RemoveAsync(ListItem<T> item, CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(item);
        return _client.DeleteAsync(item.Key, options: null, cancel);
    }

    /// <summary>Removes all items at one revision.</summary>
    /// <returns>How many there were.</returns>
    public Task<long> ClearAsync(CancellationToken cancel = default) =>
        _client.DeleteAsync(_range, options: null, cancel);

    private async Task<(IReadOnlyList<ListItem<T>> Items, long Revision)> ReadAsync(
        ListPosition? after, CancellationToken cancel)
    {
        var first = new ListOptions { Limit = 1, IsKeysOnly = true };
        var revision = (await _client.ListAsync(_range, first, cancel).ConfigureAwait(false)).Revision;
        var options = new ReadOptions { AtRevision = revision, Consistency = ReadConsistency.AtLeast(revision) };
        var found = new List<ListItem<T>>();
        await foreach (var item in _client.ScanAsync(_range, options, cancel).ConfigureAwait(false))
        {
            if (after is null || ItemKeys.PositionOf(item) > after)
            {
                found.Add(ToItem(item));
            }
        }

        return (InOrder(found), revision);
    }

    /// <summary>The items of the next changes; null when the list must be read anew.</summary>
    private async Task<IReadOnlyList<ListItem<T>>?> NextAsync(IAsyncEnumerator<KeyChanges> changes)
    {
        try
        {
            return await changes.MoveNextAsync().ConfigureAwait(false)
                ? InOrder(changes.Current.Changes.Where(change => change.Current.Version == 1)
                    .Select(change => ToItem(change.Current)))
                : null;
        }
        catch (KvorumCompactedException)
        {
            return null; // This reader was behind for so long that changes were forgotten; the items are still there.
        }
    }

    private ListItem<T> ToItem(KeyValue item) =>
        new(_codec.Decode(item.Value, item.Key, item.ModRevision), ItemKeys.PositionOf(item), item.Key);

    private static List<ListItem<T>> InOrder(IEnumerable<ListItem<T>> items) =>
        [.. items.OrderBy(item => item.Position)];
}

using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// A first-in, first-out queue that processes share. Each item goes to one consumer at a time. Thread-safe; several
/// consumers may share an instance.
/// </summary>
/// <remarks>
/// <para>After an enqueue completes, the item stays in the queue until a consumer gets it, even if nodes fail. There
/// are two ways to consume:</para>
/// <list type="bullet">
/// <item><see cref="DequeueAsync"/> delivers <b>at most once</b>. It removes the item first, so a consumer crash or a
/// <see cref="KvorumOutcomeUnknownException"/> loses the item. Cancellation does not.</item>
/// <item><see cref="TakeAsync"/> delivers <b>at least once</b>. If the consumer fails before completing the item, it
/// returns to its place in the queue. This costs three more writes. An item that keeps failing is delayed, and
/// after <see cref="AttemptsMax"/> attempts moves to <c>NAME/dead/</c>.</item>
/// </list>
/// <para>Items are keys under <c>NAME/items/</c>, and taken items have a second key under <c>NAME/taken/</c>. A
/// consumer reads up to 16 items ahead, and each such read scans the queue, so keep the backlog to tens of thousands. A
/// new item wakes all waiting consumers.</para>
/// </remarks>
public sealed class DistributedQueue<T>
    where T : notnull
{
    /// <summary>Items read ahead, and tried in one transaction: the levels that one may have.</summary>
    private const int AheadMax = 16;

    private readonly KvorumClient _client;
    private readonly ValueCodec<T> _codec;
    private readonly TimeSpan _ttl;
    private readonly string _items;
    private readonly string _taken;
    private readonly string _dead;
    private readonly KeyRange _all;

    /// <summary>
    /// The first items that nobody had when they were read. Replaced, never changed. What comes later stands behind
    /// them; only an item that went back to its place may stand in front, and then waits for at most these.
    /// </summary>
    private QueuedItem[] _ahead = [];

    /// <param name="name">Items are stored under <c>NAME/</c>, which nothing else may use.</param>
    /// <param name="ttl">
    /// How long a failed consumer keeps a taken item before it returns to the queue. Default
    /// <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public DistributedQueue(KvorumClient client, string name, TimeSpan? ttl = null)
        : this(client, name, new JsonValueSerializer<T>(), ttl)
    {
    }

    /// <param name="name">Items are stored under <c>NAME/</c>, which nothing else may use.</param>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    /// <param name="ttl">
    /// How long a failed consumer keeps a taken item before it returns to the queue. Default
    /// <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    public DistributedQueue(KvorumClient client, string name, JsonTypeInfo<T> type, TimeSpan? ttl = null)
        : this(client, name, new JsonValueSerializer<T>(type), ttl)
    {
    }

    /// <param name="name">Items are stored under <c>NAME/</c>, which nothing else may use.</param>
    /// <param name="serializer">Converts values to and from bytes.</param>
    /// <param name="ttl">
    /// How long a failed consumer keeps a taken item before it returns to the queue. Default
    /// <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    public DistributedQueue(KvorumClient client, string name, IValueSerializer<T> serializer, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _ttl = ttl ?? DistributedLock.DefaultTtl;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(_ttl, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _codec = new ValueCodec<T>(serializer);
        _items = $"{name}/items/";
        _taken = $"{name}/taken/";
        _dead = $"{name}/dead/";
        _all = KeyRange.Prefix($"{name}/");
    }

    /// <summary>
    /// After this many failed attempts, this consumer makes an item a dead letter. At least 1; null for no limit.
    /// </summary>
    public int? AttemptsMax
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(value ?? 1, 1, nameof(AttemptsMax));
            field = value;
        }
    }

    /// <summary>
    /// The application's shutdown, such as <c>IHostApplicationLifetime.ApplicationStopping</c>. An item that is
    /// disposed after it has fired returns at once, and the attempt is not counted.
    /// </summary>
    public CancellationToken Stopping { get; init; }

    /// <summary>Adds an item at the end. Completes when a majority of the nodes has it on disk.</summary>
    public Task EnqueueAsync(T item, CancellationToken cancel = default) => EnqueueAsync([item], cancel);

    /// <summary>Atomically adds 1 to 128 items at the end, in this order.</summary>
    public Task EnqueueAsync(IReadOnlyList<T> items, CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(items);
        var enqueue = ItemKeys.Append(_items, [.. items.Select(_codec.Encode)]);
        return _client.CommitAsync(enqueue, options: null, cancel);
    }

    /// <summary>
    /// Removes and returns the first item, waiting while the queue is empty or unavailable. Delivers at most once.
    /// </summary>
    /// <exception cref="KvorumOutcomeUnknownException">A removal got no response; an item may be lost.</exception>
    /// <exception cref="KvorumUnreadableValueException">
    /// The first item cannot be deserialized. It blocks the queue until its key, which the message names, is deleted.
    /// </exception>
    public async Task<T> DequeueAsync(CancellationToken cancel = default)
    {
        while (true)
        {
            var (item, _, lookedAt) = await _client.ThroughOutagesAsync(() => FirstAsync(Remove, cancel), cancel)
                .ConfigureAwait(false);
            if (item is not null)
            {
                return _codec.Decode(item.Value, item.Key, item.Revision);
            }

            await WaitForItemAsync(lookedAt + 1, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Removes and returns the first item, if there is one. Delivers at most once.</summary>
    /// <exception cref="KvorumUnreadableValueException">
    /// The first item cannot be deserialized. It blocks the queue until its key, which the message names, is deleted.
    /// </exception>
    public async Task<(bool Found, T? Item)> TryDequeueAsync(CancellationToken cancel = default)
    {
        var (item, _, _) = await FirstAsync(Remove, cancel).ConfigureAwait(false);
        return item is null ? (false, default) : (true, _codec.Decode(item.Value, item.Key, item.Revision));
    }

    /// <summary>
    /// Reserves the first item until it is completed, waiting while the queue is empty or unavailable. Delivers at
    /// least once.
    /// </summary>
    /// <example>
    /// <code>
    /// await using var job = await jobs.TakeAsync(cancel);
    /// await WorkAsync(job.Value, job.Lost);
    /// await job.CompleteAsync();
    /// </code>
    /// </example>
    /// <exception cref="KvorumUnreadableValueException">
    /// The first item cannot be deserialized. It blocks the queue until its key, which the message names, is deleted.
    /// </exception>
    public async Task<TakenItem<T>> TakeAsync(CancellationToken cancel = default) =>
        (await LeasedWork.RunAsync(_client, _ttl, TakeOnAsync, cancel).ConfigureAwait(false))!; // It never gives up.

    /// <summary>Counts the items, including those that are taken or delayed, but no dead letters.</summary>
    public Task<long> CountAsync(CancellationToken cancel = default) =>
        _client.CountAsync(KeyRange.Prefix(_items), options: null, cancel);

    /// <summary>Yields the dead letters at a single revision, in no particular order.</summary>
    /// <exception cref="KvorumUnreadableValueException">One cannot be deserialized; the message names it.</exception>
    public async IAsyncEnumerable<DeadLetter<T>> ReadDeadLettersAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var letters = _client.ScanAsync(KeyRange.Prefix(_dead), options: null, cancellationToken);
        await foreach (var item in letters.ConfigureAwait(false))
        {
            yield return new DeadLetter<T>(item, _codec.Decode(item.Value, item.Key, item.ModRevision));
        }
    }

    /// <summary>Atomically moves a dead letter to the end of this queue, where its attempts start again.</summary>
    /// <returns>False if it was already requeued or deleted.</returns>
    public async Task<bool> RequeueAsync(DeadLetter<T> letter, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(letter);
        var requeue = ItemKeys.Append(_items, [letter.Stored.Value])
            .If(Condition.ModRevision(letter.Key, letter.Stored.ModRevision)).Then(Step.Delete(letter.Key));
        return (await _client.CommitAsync(requeue, options: null, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    private static Step Remove(QueuedItem item) => Step.Delete(item.Key);

    private async Task<TakenItem<T>?> TakeOnAsync(Lease lease, CancellationToken cancel)
    {
        while (true)
        {
            Volatile.Write(ref _ahead, []); // Work takes its time: an item that went back meanwhile comes first.
            var (item, revision, lookedAt) = await FirstAsync(
                item => Step.Put(item.TakenKey, default, lease.Id), cancel).ConfigureAwait(false);
            if (item is not null)
            {
                var place = new LockPlace(lease, item.TakenKey, revision, revision);
                var value = _codec.Decode(item.Value, item.Key, item.Revision);
                var deadKey = item.Attempt >= AttemptsMax ? KeyUnder(_dead, item.Key) : default(Bytes?);
                return new TakenItem<T>(_client, place, item, value, deadKey, Stopping);
            }

            await WaitForItemAsync(lookedAt + 1, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Finds the first item that nobody has, and does something to it that makes it this caller's.</summary>
    /// <returns>
    /// The item and the revision that made it so; or none, and a revision up to which there was none.
    /// </returns>
    private async Task<(QueuedItem? Item, long Revision, long LookedAt)> FirstAsync(
        Func<QueuedItem, Step> make, CancellationToken cancel)
    {
        while (true)
        {
            var lookedAt = 0L;
            var ahead = Volatile.Read(ref _ahead);
            if (ahead.Length == 0)
            {
                if (await ReadAheadAsync(cancel).ConfigureAwait(false) is not { } read)
                {
                    continue;
                }

                (ahead, lookedAt) = read;
                if (ahead.Length == 0)
                {
                    return (null, 0, lookedAt);
                }

                Volatile.Write(ref _ahead, ahead);
            }

            // Not cancelled: the item would be gone, and nobody would have it. It ends in time by itself.
            cancel.ThrowIfCancellationRequested();
            var result = await _client.CommitAsync(FirstOf(ahead, make), options: null, CancellationToken.None)
                .ConfigureAwait(false);
            var place = 0;
            for (var at = result; at is { Succeeded: false }; at = at.Steps.Count > 0 ? at.Steps[0].Inner : null)
            {
                place++;
            }

            // Unless others who use this object were faster: what they left does as well.
            Interlocked.CompareExchange(ref _ahead, ahead[Math.Min(place + 1, ahead.Length)..], ahead);
            if (place < ahead.Length)
            {
                return (ahead[place], result.Revision, lookedAt);
            }
        }
    }

    /// <summary>
    /// One transaction that tries the items one after the other, so that consumers who come at once all get one.
    /// </summary>
    private static Transaction FirstOf(QueuedItem[] items, Func<QueuedItem, Step> make)
    {
        Transaction? next = null;
        foreach (var item in Enumerable.Reverse(items))
        {
            var attempt = new Transaction()
                .If(Condition.CreateRevision(item.Key, item.Revision), Condition.Missing(item.TakenKey))
                .Then(make(item));
            next = next is null ? attempt : attempt.Else(Step.Run(next));
        }

        return next!; // There is at least one item.
    }

    /// <summary>Reads the first items that nobody has taken.</summary>
    /// <returns>Null if it must be repeated.</returns>
    private async Task<(QueuedItem[] Items, long Revision)?> ReadAheadAsync(CancellationToken cancel)
    {
        var keysOnly = new ListOptions { IsKeysOnly = true };
        var taken = await _client.ListAsync(KeyRange.Prefix(_taken), keysOnly, cancel).ConfigureAwait(false);
        var takenKeys = taken.Items.Select(item => item.Key).ToHashSet();
        var oldest = keysOnly with { Order = KeyOrder.CreateRevision, Limit = AheadMax + takenKeys.Count };
        var found = await _client.ListAsync(KeyRange.Prefix(_items), oldest, cancel).ConfigureAwait(false);
        var free = found.Items.Where(item => !takenKeys.Contains(KeyUnder(_taken, item.Key))).Take(AheadMax)
            .Select(item => Step.Get(item.Key)).ToArray();
        var read = free.Length > 0
            ? await _client.CommitAsync(new Transaction().Then(free), options: null, cancel).ConfigureAwait(false)
            : null;
        var items = new List<QueuedItem>();
        foreach (var item in read?.Steps.Select(step => step.Item).OfType<KeyValue>() ?? [])
        {
            try
            {
                _codec.Decode(item.Value, item.Key, item.CreateRevision); // Who cannot read an item must not take it.
                items.Add(new QueuedItem(
                    item.Key, KeyUnder(_taken, item.Key), item.CreateRevision, item.Value, item.ModRevision,
                    item.Version, item.LeaseId));
            }
            catch (KvorumUnreadableValueException) when (items.Count > 0)
            {
                break; // Those before it first; then it is told.
            }
        }

        // If others removed all that were listed, there may be more behind them.
        return items.Count == 0 && free.Length > 0 ? null : ([.. items], taken.Revision);
    }

    private Bytes KeyUnder(string prefix, Bytes item) => $"{prefix}{item.ToString()[_items.Length..]}";

    /// <summary>Completes when an item came, or one that was taken came back.</summary>
    private async Task WaitForItemAsync(long fromRevision, CancellationToken cancel) => await _client.ForChangeAsync(
        _all, new WatchOptions { FromRevision = fromRevision }, told => HasNewItem(told.Changes), cancel)
        .ConfigureAwait(false);

    private bool HasNewItem(IReadOnlyList<KeyChange> changes)
    {
        var gone = new HashSet<string>(StringComparer.Ordinal);
        foreach (var change in changes.Where(change => change.IsDelete))
        {
            gone.Add(change.Key.ToString());
        }

        // A key of work that ended together with its item was completed: nothing came back.
        return changes.Any(change => change.Key.ToString() is var key && (change.IsDelete
            ? key.StartsWith(_taken, StringComparison.Ordinal) && !gone.Contains($"{_items}{key[_taken.Length..]}")
            : key.StartsWith(_items, StringComparison.Ordinal)));
    }
}

/// <summary>An item in the queue, as it was read.</summary>
/// <param name="TakenKey">Is there while somebody works on it.</param>
/// <param name="Revision">That created it.</param>
/// <param name="Attempt">The key's version: each failed attempt writes it again.</param>
internal sealed record QueuedItem(
    Bytes Key, Bytes TakenKey, long Revision, Bytes Value, long ModRevision, long Attempt, long LeaseId);

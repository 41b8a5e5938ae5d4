using System.Runtime.ExceptionServices;

namespace Kvorum.Client;

/// <summary>
/// Consumes the items of a <see cref="DistributedQueue{T}"/>, either by reserving an item for processing (take) or by
/// removing it at once (dequeue). Thread-safe.
/// </summary>
internal sealed class QueueConsumer<T>(KvorumClient client, QueueKeys keys, QueueWriter writer, ValueCodec<T> codec)
    where T : notnull
{
    /// <summary>
    /// If another consumer removes the first item before this one can, the dequeue next reads several items, with about
    /// this many bytes of values in total. One transaction then takes the first of them that is still available.
    /// </summary>
    private const int RaceBytesMax = 64 << 10;

    private const string NoSpace = "etcdserver: mvcc: database space exceeded";

    private static readonly TimeSpan LeasePause = TimeSpan.FromSeconds(1);

    private readonly QueueReader _reader = new(client, keys);
    private readonly UnmovableItems _unmovable = new(client.Time);

    /// <summary>
    /// The items that cannot be delivered, and for which the cluster also refuses to record a failed attempt. Consumers
    /// skip these items as long as other items are available.
    /// </summary>
    private readonly UnmovableItems _stuck = new(client.Time);

    /// <summary>
    /// Items that the last dequeue read from the front of the queue but did not remove, cached for later dequeues. The
    /// array is replaced, never modified. The cache can put items out of order only if an earlier item is returned to
    /// the queue; that item then waits until, at most, the cached items have been dequeued.
    /// </summary>
    private KeyValue[] _ahead = [];

    private volatile int _lastValueBytes = RaceBytesMax;

    public int? AttemptsMax { get; set; }

    public CancellationToken Stopping { get; set; }

    /// <summary>Stores why items became dead letters; null to store nothing.</summary>
    public LetterErrors? Errors { get; init; }

    /// <param name="isStopping">
    /// Reports a graceful shutdown, like <see cref="Stopping"/>, but only for the item that this call takes.
    /// </param>
    /// <param name="onIdle">Called whenever the queue was read and had no available item.</param>
    public async Task<TakenItem<T>> TakeAsync(
        TimeSpan ttl, Action? onIdle, Func<bool> isStopping, CancellationToken cancellationToken)
    {
        var oldError = _stuck.LastError;
        while (true)
        {
            try
            {
                var taken = await LeasedWork.RunAsync(
                    client, ttl, (lease, end) => TakeOnAsync(lease, oldError, onIdle, isStopping, end),
                    cancellationToken)
                    .ConfigureAwait(false);
                if (taken is not null)
                {
                    return taken;
                }
            }
            catch (KvorumRefusedException e) when (e.IsQuotaExceeded)
            {
                // Each failed item's retry delay is timed by a lease, and those leases may have used up the user's
                // lease quota. They expire by themselves, so if any exist, wait and try again.
                if (!await _reader.HasLeasedDelayAsync(cancellationToken).ConfigureAwait(false))
                {
                    throw;
                }

                client.Logger.QueueDoesWithout("a lease until a delay ends", e.Message);
                await Task.Delay(LeasePause, client.Time, cancellationToken).ConfigureAwait(false);
            }
            catch (KvorumRefusedException e) when (IsStoreFull(e))
            {
                throw WithRemedy(e);
            }
        }
    }

    public async Task<T> DequeueAsync(CancellationToken cancellationToken)
    {
        var waiter = new QueueWaiter(client, keys);
        while (true)
        {
            var (item, empty) = await client.ThroughOutagesAsync(
                () => TryDequeueAsync(cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            if (empty is null)
            {
                return item!; // The queue was not empty.
            }

            await waiter.WaitAsync(empty, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <returns>
    /// The dequeued item in <c>Item</c>. If no item was available, <c>Empty</c> is set instead, to the queue state that
    /// was read, from which the caller can wait for an item.
    /// </returns>
    public async Task<(T? Item, QueueFront? Empty)> TryDequeueAsync(CancellationToken cancellationToken)
    {
        var oldError = _stuck.LastError;
        for (var count = 1; ; count = Math.Clamp(RaceBytesMax / Math.Max(1, _lastValueBytes), 1, QueueReader.FrontMax))
        {
            var ahead = Volatile.Read(ref _ahead);
            if (ahead.Length == 0)
            {
                var front = await ReadFrontAsync(oldError, cancellationToken).ConfigureAwait(false);
                if (front.Items.Length == 0)
                {
                    return (default, front);
                }

                ahead = front.Items;
            }

            // Clear the cache of prefetched items, so that concurrent callers read the queue from the cluster until
            // this call has removed an item.
            Volatile.Write(ref _ahead, []);
            var (items, values) = await ReadValuesAsync(ahead.Take(count), cancellationToken).ConfigureAwait(false);
            if (items.Count > 0 && await FirstOfAsync(items, item => [Step.Delete(item.Key)], cancellationToken)
                .ConfigureAwait(false) is ({ } index, _))
            {
                Volatile.Write(ref _ahead, [.. ahead.SkipWhile(item => item.Key != items[index].Key).Skip(1)]);
                return (values[index], null);
            }
        }
    }

    private static bool IsStoreFull(KvorumRefusedException e) =>
        !e.IsQuotaExceeded && e.Message.Contains(NoSpace, StringComparison.Ordinal);

    private static KvorumRefusedException WithRemedy(KvorumRefusedException e) => new(
        e.Reason,
        $"{e.Message} The store is full (NOSPACE), so no item can be reserved or made a dead letter. DequeueAsync, and "
        + "CompleteAsync without puts, still remove items. Delete keys or raise --quota-backend-bytes; if 'kvorum "
        + "alarm list' still shows the alarm, run 'kvorum compact' and 'kvorum alarm disarm'.", e);

    /// <summary>
    /// Reads the available items at the front of the queue. If a consumer took the first item and never reported the
    /// outcome, as after a crash, this method first records the failure, which delays the item or moves it to the
    /// dead-letter queue.
    /// </summary>
    /// <param name="oldError">
    /// The value that <c>_stuck.LastError</c> had before this call. If only undeliverable items are left and a newer
    /// error has been recorded, the newer error is thrown.
    /// </param>
    private async Task<QueueFront> ReadFrontAsync(Exception? oldError, CancellationToken cancellationToken)
    {
        while (true)
        {
            var unmovable = _unmovable.Read();
            var stuck = _stuck.Read();
            var front = await _reader.ReadAsync(
                stuck.IsEmpty ? unmovable : stuck.Union(unmovable),
                item => stuck.Contains(item.Key) || QueueKeys.AttemptOf(item) > AttemptsMax, cancellationToken)
                .ConfigureAwait(false);
            if (front.Items.Length == 0 && !stuck.IsEmpty)
            {
                _stuck.Clear();
                if (_stuck.LastError is { } error && error != oldError)
                {
                    ExceptionDispatchInfo.Throw(error);
                }

                // Try the skipped items again. The store may now have enough space to record their failures.
                continue;
            }

            KeyValue[] ready = [.. front.Items.TakeWhile(item => !MustMove(item) || unmovable.Contains(item.Key))];
            if (ready.Length > 0 || front.Items is not [var first, ..])
            {
                return front with { Items = ready };
            }

            if (await ReadAsync(first, cancellationToken).ConfigureAwait(false) is not { } item)
            {
                continue;
            }

            try
            {
                await FailAsync(() => keys.IfFree(item), item, QueueKeys.AttemptOf(item) - 1, error: null)
                    .ConfigureAwait(false);
            }
            catch (KvorumRefusedException e)
            {
                // The store is full, the value is too large, or a permission is missing. Leave the item where it is,
                // and remember it so that it does not block the other items.
                if (!_unmovable.TryAdd(item.Key))
                {
                    throw;
                }

                client.Logger.FailureNotRecorded(QueueKeys.AttemptOf(item) - 1, item.Key.ToString(), e.Message);
            }
        }
    }

    /// <summary>
    /// Whether the item has failed so often that it needs a new key, either to become a dead letter or to move to the
    /// back of the queue. An item with a random id can move to the back without a new key, because such items are
    /// ordered by mod revision.
    /// </summary>
    private bool MustMove(KeyValue item) => QueueKeys.AttemptOf(item) > AttemptsMax
        || (item.Version > QueueWriter.AttemptsInPlace && item.Key < keys.Unordered.From);

    /// <returns>
    /// The item, read again with its value; null if it has been modified or deleted since it was listed.
    /// </returns>
    private async Task<KeyValue?> ReadAsync(KeyValue item, CancellationToken cancellationToken) =>
        await client.GetAsync(item.Key, options: null, cancellationToken).ConfigureAwait(false) is { } now
        && now.ModRevision == item.ModRevision ? now : null;

    /// <summary>
    /// Reads and deserializes the items' values before the items are removed, so that an unreadable item is not lost.
    /// </summary>
    private async Task<(List<KeyValue> Items, List<T> Values)> ReadValuesAsync(
        IEnumerable<KeyValue> wanted, CancellationToken cancellationToken)
    {
        KeyValue[] listed = [.. wanted];
        var reads = new Transaction().Then([.. listed.Select(item => Step.Get(item.Key))]);
        var read = await client.CommitAsync(reads, options: null, cancellationToken).ConfigureAwait(false);
        var items = new List<KeyValue>();
        var values = new List<T>();
        foreach (var (step, seen) in read.Steps.Zip(listed))
        {
            if (step.Item is not { } item || item.ModRevision != seen.ModRevision)
            {
                continue;
            }

            try
            {
                _lastValueBytes = item.Value.Length;
                values.Add(codec.Decode(item.Value, item.Key, item.CreateRevision));
                items.Add(item);
            }
            catch (KvorumUnreadableValueException e)
            {
                // Record the failure only if the unreadable item is the first one. Otherwise stop here, and deliver the
                // readable items that precede it.
                if (items.Count == 0)
                {
                    await FailUnreadableAsync(() => keys.IfFree(item), item, QueueKeys.AttemptOf(item), e)
                        .ConfigureAwait(false);
                }

                break;
            }
        }

        return (items, values);
    }

    /// <returns>
    /// Null if the reserved item is unreadable and its failure cannot be recorded. The caller must then revoke the
    /// lease, which is the only way to release that item.
    /// </returns>
    private async Task<TakenItem<T>?> TakeOnAsync(
        Lease lease, Exception? oldError, Action? onIdle, Func<bool> isStopping, CancellationToken cancellationToken)
    {
        var waiter = new QueueWaiter(client, keys);
        while (true)
        {
            var front = await ReadFrontAsync(oldError, cancellationToken).ConfigureAwait(false);
            if (front.Items.Length == 0)
            {
                onIdle?.Invoke();
                await waiter.WaitAsync(front, cancellationToken).ConfigureAwait(false);
            }
            else if (await ReserveAsync(front.Items, lease, cancellationToken).ConfigureAwait(false) is { } own)
            {
                try
                {
                    var value = codec.Decode(own.Item.Value, own.Item.Key, own.Item.CreateRevision);
                    var attempt = new ItemAttempt(
                        client, writer, own, AttemptsMax,
                        () => isStopping() || Stopping.IsCancellationRequested || client.IsClosingLate);
                    return new TakenItem<T>(client, attempt, value);
                }
                catch (KvorumUnreadableValueException e)
                {
                    if (!await FailUnreadableAsync(own.Guard, own.Item, own.Attempt, e, isCounted: true)
                        .ConfigureAwait(false))
                    {
                        return null;
                    }
                }
            }
        }
    }

    /// <summary>
    /// Reserves the first of the items that no other consumer has taken. The same transaction increments the item's
    /// attempt count, so that the attempt is counted even if this consumer crashes.
    /// </summary>
    /// <returns>Null if other consumers took all the items first.</returns>
    private async Task<Reservation?> ReserveAsync(KeyValue[] items, Lease lease, CancellationToken cancellationToken)
    {
        try
        {
            var (index, result) = await FirstOfAsync(items, Mark, cancellationToken).ConfigureAwait(false);
            var item = result.Steps.Count > 0 ? result.Steps[^1].Item
                : index is null ? null
                : await FindMarkedAsync(items, lease).ConfigureAwait(false);
            if (item is null)
            {
                return null;
            }

            var marker = keys.MarkerOf(item.Key);
            return new Reservation(
                new LockOwnerKey(lease, marker, item.ModRevision, item.ModRevision), item, marker,
                QueueKeys.AttemptOf(item) - 1);
        }
        catch (KvorumRefusedException e) when (e.IsQuotaExceeded)
        {
            client.Logger.QueueDoesWithout("a key for a reservation", e.Message);
            return await HoldAsync(items, lease, cancellationToken).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.Reason == "NotFound")
        {
            lease.Lose("it expired or was revoked"); // LeasedWork then runs the take again with a new lease.
            throw;
        }

        Step[] Mark(KeyValue item) =>
            [Step.Put(keys.MarkerOf(item.Key), default, lease.Id), Step.Touch(item.Key), Step.Get(item.Key)];
    }

    /// <summary>
    /// Finds the item that this lease reserved. This is needed if the reserving transaction was retried and its
    /// response was too large for the cluster to cache.
    /// </summary>
    private async Task<KeyValue?> FindMarkedAsync(KeyValue[] items, Lease lease)
    {
        var reads = new Transaction().Then([.. items.Select(item => Step.Get(keys.MarkerOf(item.Key)))]);
        var read = await client.CommitAsync(reads).ConfigureAwait(false);
        var index = read.Steps.ToList().FindIndex(step => step.Item?.LeaseId == lease.Id);
        var found = index < 0 ? null : await client.GetAsync(items[index].Key).ConfigureAwait(false);
        return found is not null && found.ModRevision == read.Steps[index].Item?.ModRevision ? found : null;
    }

    /// <summary>
    /// Reserves an item by moving it to a new key that contains the lease's id. The usual way to reserve an item adds a
    /// separate marker key. Moving the item instead needs no additional space under any quota.
    /// </summary>
    private async Task<Reservation?> HoldAsync(KeyValue[] items, Lease lease, CancellationToken cancellationToken)
    {
        foreach (var listed in items)
        {
            if (await ReadAsync(listed, cancellationToken).ConfigureAwait(false) is not { } item)
            {
                continue;
            }

            var attempt = QueueKeys.AttemptOf(item);
            var key = writer.KeyOf(new QueueId(ItemState.Held, lease.Id, attempt));
            try
            {
                var (index, result) = await FirstOfAsync(
                    [item], _ => [Step.Delete(item.Key), Step.Put(key, item.Value, item.LeaseId)], cancellationToken)
                    .ConfigureAwait(false);
                if (index is not null)
                {
                    var revision = result.Revision;
                    var held = new KeyValue(key, item.Value, revision, revision, Version: 1, item.LeaseId);
                    return new Reservation(
                        new LockOwnerKey(lease, key, revision, revision), held, keys.MarkerOf(key), attempt);
                }
            }
            catch (KvorumRefusedException e) when (e.IsTooLarge || e.IsQuotaExceeded)
            {
                Pass(item, e);
            }
        }

        return null;
    }

    /// <summary>
    /// Runs <paramref name="steps"/> on the first of the items that no other consumer has taken. A single nested
    /// transaction tries the items in order, so concurrent consumers each get a different item without having to retry.
    /// </summary>
    /// <returns>
    /// The index of the item on which the steps ran, and the steps' results. If the transaction was retried and the
    /// response has no step results, the index is only a lower bound.
    /// </returns>
    private async Task<(int? Place, TransactionResult Result)> FirstOfAsync(
        IReadOnlyList<KeyValue> items, Func<KeyValue, Step[]> steps, CancellationToken cancellationToken)
    {
        var all = keys.IfFree(items[^1]).Then(steps(items[^1]));
        for (var i = items.Count - 2; i >= 0; i--)
        {
            all = keys.IfFree(items[i]).Then(steps(items[i])).Else(Step.Run(all));
        }

        // Do not pass the cancellation token to the commit. A cancelled commit could still remove or reserve an item,
        // which no consumer would then receive. The client's timeout still applies.
        cancellationToken.ThrowIfCancellationRequested();
        var result = await client.CommitAsync(all, options: null, CancellationToken.None).ConfigureAwait(false);
        var index = 0;
        for (; result is { Succeeded: false, Steps: [{ Inner: { } inner }] }; index++)
        {
            result = inner;
        }

        return (result.Succeeded || index < items.Count - 1 ? index : null, result);
    }

    /// <returns>The item's new key; null if another consumer has it.</returns>
    private async Task<Bytes?> FailAsync(Func<Transaction> guard, KeyValue item, long attempts, Exception? error)
    {
        var moved = await writer.FailAsync(guard, item, attempts, AttemptsMax).ConfigureAwait(false);
        if (Errors is not null)
        {
            await Errors.RecordAsync(moved, error is null ? LetterErrors.Unreported : Errors.Describe(error))
                .ConfigureAwait(false);
        }

        return moved;
    }

    private void Pass(KeyValue stuck, KvorumClientException error)
    {
        if (!_stuck.TryAdd(stuck.Key, error))
        {
            ExceptionDispatchInfo.Throw(error);
        }

        client.Logger.ItemPassed(stuck.Key.ToString(), error.Message);
    }

    /// <summary>
    /// Records a failed delivery attempt for an item that cannot be deserialized. If the queue has no limit on
    /// attempts, also throws the error, because the item would never be moved to the dead-letter queue.
    /// </summary>
    /// <returns>
    /// False if the cluster refuses the write that records the failure. The item then stays in the queue and cannot be
    /// delivered.
    /// </returns>
    private async Task<bool> FailUnreadableAsync(
        Func<Transaction> guard, KeyValue item, long attempt, KvorumUnreadableValueException error,
        bool isCounted = false)
    {
        Bytes? key = item.Key;
        var isHeld = QueueId.Of(item.Key.Span).State is ItemState.Held;
        try
        {
            var moves = attempt > 1 || AttemptsMax == 1 || isHeld;
            if (!moves || !await TryMoveAsync().ConfigureAwait(false))
            {
                await client.CommitAsync(guard().Then(
                    isCounted ? Step.Delete(keys.MarkerOf(item.Key)) : Step.Touch(item.Key))).ConfigureAwait(false);
            }
        }
        catch (KvorumRefusedException e)
        {
            Pass(item, new KvorumUnreadableValueException(
                error.Key, error.Revision,
                $"{error.Message} It stays until its key is deleted or its failure can be recorded: {e.Message}",
                error));
            return false;
        }

        if (key is not { } now)
        {
            return true; // Another consumer has taken the item meanwhile.
        }

        var named = new UnreadableValue(now, error.Revision, (error.InnerException ?? error).Message)
            .ToException(error.InnerException);
        if (AttemptsMax is null)
        {
            throw named;
        }

        client.Logger.ItemUnreadable(attempt, named.Message);
        return true;

        // If the cluster refuses to move the item, normally just log the refusal. The exception is an item whose key
        // contains the id of the current lease: the next item reserved on that lease could get the same key. In that
        // case, let the refusal propagate, so that the take restarts with a new lease.
        async Task<bool> TryMoveAsync()
        {
            try
            {
                key = await FailAsync(guard, item, attempt, error).ConfigureAwait(false);
                return true;
            }
            catch (KvorumRefusedException e) when (!(isCounted && isHeld))
            {
                client.Logger.FailureNotRecorded(attempt, item.Key.ToString(), e.Message);
                return false;
            }
        }
    }
}

using System.Globalization;

namespace Kvorum.Client;

/// <summary>Adds items to a queue, and moves the items whose processing failed to new keys. Thread-safe.</summary>
internal sealed class QueueWriter(KvorumClient client, QueueKeys keys, QueueWorkerOptions? worker = null)
{
    /// <summary>
    /// After this many failed processing attempts, an item loses its position in the queue and is moved behind the
    /// items that are waiting.
    /// </summary>
    public const int AttemptsInPlace = 2;

    public static readonly TimeSpan DelayMax = TimeSpan.FromMinutes(5);

    private static readonly ListOptions Last =
        new() { IsKeysOnly = true, IsDescending = true, Limit = 1, SkipsCount = true };

    private readonly double _delaySeconds = worker?.RetryDelay?.TotalSeconds ?? 2;
    private readonly double _delaySecondsMax = (worker?.RetryDelayMax ?? DelayMax).TotalSeconds;

    /// <summary>
    /// Set once the cluster has refused an enqueue transaction that has a range condition. Such a condition can cause a
    /// refusal because it needs read permission, counts against the user's work quota, and makes the request larger.
    /// Later enqueues read the highest timestamp in a separate request, and then write without a range condition.
    /// </summary>
    private volatile bool _readsFirst;

    private volatile bool _isReadDenied;

    /// <summary>
    /// The timestamp that a recent enqueue used. The next enqueue proposes a higher timestamp, even if this machine's
    /// clock is behind.
    /// </summary>
    private long _lastStamp;

    /// <summary>
    /// Enqueues the values. Items are dequeued in the order of the timestamps in their keys. A new item's timestamp
    /// comes from the local clock, but is raised above that of any existing item. The order is therefore correct even
    /// if clocks are wrong.
    /// </summary>
    public async Task AppendAsync(IReadOnlyList<Bytes> values, CancellationToken cancellationToken)
    {
        if (!_readsFirst)
        {
            try
            {
                var stamp = ProposeStamp();
                var later = StampedFrom(stamp);
                var append = new Transaction().If(Condition.Empty(later)).Then(PutsOf(Draw(stamp), values))
                    .Else(Step.List(later, Last));
                var result = await client.CommitAsync(append, options: null, cancellationToken).ConfigureAwait(false);

                // If the queue already has an item with a later timestamp, append just after the last item, without
                // checking the range again. Any item added since the transaction comes from a concurrent enqueue, so
                // either order of the two is correct.
                if (result.Succeeded || (result.Steps is [{ Item: { } last }]
                    && await TryAppendAsync(values, StampAfter(last), letter: null, cancellationToken)
                        .ConfigureAwait(false)))
                {
                    return;
                }
            }
            catch (KvorumRefusedException)
            {
                // From now on, read the last item in a separate request before appending. If the transaction was
                // refused for a reason that this does not avoid, the code below throws the same error.
                _readsFirst = true;
            }
        }

        // TryAppendAsync fails only if another call generated the same random item ids. Retry with new ids.
        while (!await TryAppendAsync(
            values, await ReadStampAsync(cancellationToken).ConfigureAwait(false), letter: null, cancellationToken)
            .ConfigureAwait(false))
        {
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Returns a step that enqueues the value behind the items that the queue has now.</summary>
    public async Task<Step> AppendStepAsync(Bytes value, CancellationToken cancellationToken)
    {
        if (await ReadStampAsync(cancellationToken).ConfigureAwait(false) is not { } stamp)
        {
            // A condition would need read permission.
            return Step.Put(KeyOf(Guid.NewGuid().ToString("N"), 0), value);
        }

        // A second commit must not rewrite the item, because the key's version counts its attempts.
        var key = KeyOf(Draw(stamp), 0);
        return Step.Run(new Transaction().If(Condition.Missing(key)).Then(Step.Put(key, value)));
    }

    /// <summary>Moves a dead-letter item back into the queue.</summary>
    /// <returns>False if the item was already requeued or deleted.</returns>
    public async Task<bool> RequeueAsync(KeyValue letter, CancellationToken cancellationToken)
    {
        while (!await TryAppendAsync(
            [letter.Value], await ReadStampAsync(cancellationToken).ConfigureAwait(false), letter, cancellationToken)
            .ConfigureAwait(false))
        {
            var now = await client.GetAsync(letter.Key, options: null, cancellationToken).ConfigureAwait(false);
            if (now?.ModRevision != letter.ModRevision)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Moves an item whose processing failed. Depending on the number of failed attempts, the item returns to the front
    /// of the queue, goes behind the other items with a retry delay, or becomes a dead letter.
    /// </summary>
    /// <param name="guard">Creates a transaction whose conditions ensure that no other consumer has the item.</param>
    /// <param name="attempts">The number of failed attempts.</param>
    /// <returns>The item's new key; null if the conditions failed.</returns>
    public async Task<Bytes?> FailAsync(Func<Transaction> guard, KeyValue item, long attempts, int? attemptsMax)
    {
        var now = client.Time.GetUtcNow();
        if (attempts >= attemptsMax)
        {
            var dead = QueueKeys.Join(keys.Dead, $"{QueueId.At(ItemState.Dead, now, attempts)}");
            var moved = await MoveAsync(guard(), item with { LeaseId = 0 }, dead).ConfigureAwait(false);
            if (moved is not null)
            {
                client.Logger.ItemDied(attempts, dead.ToString(), item.Key.ToString());
            }

            return moved;
        }

        if (attempts < AttemptsInPlace)
        {
            return await ReturnAsync(guard(), item, attempts).ConfigureAwait(false);
        }

        var delay = DelayAfter(attempts);
        var id = QueueId.At(ItemState.Retry, now + delay, attempts);
        try
        {
            return await DelayAsync(guard(), item, KeyOf(id), delay).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.Reason == "ResourceExhausted")
        {
            client.Logger.QueueDoesWithout("a lease for a delay", e.Message);
        }

        return await MoveAsync(guard(), item, KeyOf(id with { IsTimed = true })).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns a reserved item to the front of the queue. The item is moved to a new key, because the old key's version
    /// counts the attempts, and a key's version cannot be lowered.
    /// </summary>
    /// <param name="attempts">The number of attempts to record in the new key.</param>
    public Task<Bytes?> ReturnAsync(Transaction guard, KeyValue item, long attempts) =>
        MoveAsync(guard, item, KeyOf(new QueueId(ItemState.Retry, item.ModRevision, attempts)));

    /// <summary>
    /// Records that the current attempt does not count towards the item's number of attempts. It is called while the
    /// client is being disposed. The application may still be processing the item, so the item stays reserved until the
    /// consumer's lease is revoked or expires.
    /// </summary>
    public Task RefundAsync(Reservation own)
    {
        var lease = own.OwnerKey.Lease.Id;
        var to = KeyOf(own.IsMarked
            ? new QueueId(ItemState.Retry, own.Item.ModRevision, own.Attempt - 1)
            : new QueueId(ItemState.Held, lease, own.Attempt - 1));
        var move = WithMove(own.Guard(), own.Item, to);
        return client.CommitWhileClosingAsync(
            own.IsMarked ? move.Then(Step.Put(keys.MarkerOf(to), default, lease)) : move);
    }

    /// <param name="attempts">The number of failed attempts, at least <see cref="AttemptsInPlace"/>.</param>
    public TimeSpan DelayAfter(long attempts) =>
        TimeSpan.FromSeconds(Math.Min(_delaySeconds * Math.Pow(2, attempts - AttemptsInPlace), _delaySecondsMax));

    public Bytes KeyOf(QueueId id) => QueueKeys.Join(keys.Items, id.ToString());

    /// <summary>
    /// Moves a failed item to a new key, and delays its retry. It also writes a marker key under <c>taken/</c>,
    /// attached to a lease that expires when the delay ends. Consumers of every release skip an item while its marker
    /// exists.
    /// </summary>
    private async Task<Bytes?> DelayAsync(Transaction guard, KeyValue item, Bytes to, TimeSpan delay)
    {
        var lease = await client.GrantFixedLeaseAsync(delay).ConfigureAwait(false);
        Bytes? moved;
        try
        {
            moved = await MoveAsync(guard.Then(Step.Put(keys.MarkerOf(to), default, lease)), item, to)
                .ConfigureAwait(false);
        }
        catch (KvorumRefusedException)
        {
            await client.RevokeLeaseAsync(lease).ConfigureAwait(false);
            throw;
        }

        if (moved is null)
        {
            await client.RevokeLeaseAsync(lease).ConfigureAwait(false);
        }

        return moved;
    }

    private async Task<Bytes?> MoveAsync(Transaction guard, KeyValue item, Bytes to) =>
        (await client.CommitAsync(WithMove(guard, item, to)).ConfigureAwait(false)).Succeeded ? to : default(Bytes?);

    private Transaction WithMove(Transaction guard, KeyValue item, Bytes to) => guard.If(Condition.Missing(to))
        .Then(Step.Delete(item.Key), Step.Delete(keys.MarkerOf(item.Key)), Step.Put(to, item.Value, item.LeaseId));

    /// <returns>
    /// The timestamp in the item's key plus one. Null if the key has no timestamp or already has the highest one; the
    /// caller must then use random item ids.
    /// </returns>
    private static long? StampAfter(KeyValue last) =>
        QueueId.StampOf(last.Key.Span) is < QueueId.StampMax and var stamp ? stamp + 1 : null;

    private long ProposeStamp() => Math.Min(
        Math.Max(QueueId.StampAt(client.Time.GetUtcNow()), Volatile.Read(ref _lastStamp) + 1), QueueId.StampMax);

    private string Draw(long stamp)
    {
        Volatile.Write(ref _lastStamp, stamp);
        return QueueId.Draw(stamp);
    }

    private KeyRange StampedFrom(long stamp) =>
        keys.Enqueued with { From = QueueKeys.Join(keys.Items, QueueId.First(stamp)) };

    private Bytes KeyOf(string unique, int index) =>
        QueueKeys.Join(keys.Items, string.Create(CultureInfo.InvariantCulture, $"{unique}{index:x4}"));

    private Step[] PutsOf(string unique, IReadOnlyList<Bytes> values) =>
        [.. values.Select((value, index) => Step.Put(KeyOf(unique, index), value))];

    /// <param name="stamp">The timestamp for the items' ids; null to use random ids.</param>
    private async Task<bool> TryAppendAsync(
        IReadOnlyList<Bytes> values, long? stamp, KeyValue? letter, CancellationToken cancellationToken)
    {
        var unique = stamp is { } known ? Draw(known) : Guid.NewGuid().ToString("N");
        var append = new Transaction().If(stamp is null ? [] : (Condition[])[Condition.Missing(KeyOf(unique, 0))])
            .Then(PutsOf(unique, values));
        if (letter is not null)
        {
            append.If(Condition.ModRevision(letter.Key, letter.ModRevision)).Then(Step.Delete(letter.Key));
        }

        return (await client.CommitAsync(append, options: null, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>Returns a timestamp that is higher than those of all enqueued items.</summary>
    /// <returns>
    /// Null if no such timestamp exists or the queue may not be read. The caller must then use random item ids.
    /// </returns>
    private async Task<long?> ReadStampAsync(CancellationToken cancellationToken)
    {
        if (_isReadDenied)
        {
            return null;
        }

        try
        {
            // List only the keys whose timestamp is at least the proposed one. This keeps the range small, which
            // matters because etcd sorts the entire range to find its last key.
            var stamp = ProposeStamp();
            var page = await client.ListAsync(StampedFrom(stamp), Last, cancellationToken).ConfigureAwait(false);
            return page.Items is [var last] ? StampAfter(last) : stamp;
        }
        catch (KvorumRefusedException e) when (e.Reason == "PermissionDenied")
        {
            _isReadDenied = true; // A producer may have only write permission, so fall back to random ids.
            client.Logger.QueueDoesWithout("ordered keys", e.Message);
            return null;
        }
    }
}

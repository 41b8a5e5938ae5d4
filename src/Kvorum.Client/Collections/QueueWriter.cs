using System.Globalization;

namespace Kvorum.Client;

/// <summary>Adds items to a queue, and moves those that failed. Thread-safe.</summary>
internal sealed class QueueWriter(KvorumClient client, QueueKeys keys)
{
    /// <summary>
    /// After this many failed attempts, an item loses its position and moves behind the waiting items.
    /// </summary>
    public const int AttemptsInPlace = 2;

    public static readonly TimeSpan DelayMax = TimeSpan.FromMinutes(5);

    private static readonly ListOptions Last =
        new() { IsKeysOnly = true, IsDescending = true, Limit = 1, SkipsCount = true };

    /// <summary>
    /// Set once the cluster has refused a conditional enqueue. Later enqueues read the highest timestamp first, and
    /// then write without a range condition. Such a condition needs read permission, counts against the user's work
    /// quota, and makes the request larger.
    /// </summary>
    private volatile bool _readsFirst;

    private volatile bool _isReadDenied;

    /// <summary>
    /// The timestamp of a recent enqueue. The next one starts above it, even if this machine's clock lags.
    /// </summary>
    private long _lastStamp;

    /// <summary>
    /// Enqueues the values. Items are dequeued in the order of the timestamps in their keys. The local clock only
    /// suggests a timestamp, which is raised if an existing item has a higher one, so the order does not depend on any
    /// clock.
    /// </summary>
    public async Task AppendAsync(IReadOnlyList<Bytes> values, CancellationToken cancel)
    {
        if (!_readsFirst)
        {
            try
            {
                var stamp = ProposeStamp();
                var later = StampedFrom(stamp);
                var append = new Transaction().If(Condition.Empty(later)).Then(PutsOf(Draw(stamp), values))
                    .Else(Step.List(later, Last));
                var result = await client.CommitAsync(append, options: null, cancel).ConfigureAwait(false);

                // If a later timestamp exists, append right after it without checking the range again. Any item that is
                // added in between comes from a concurrent enqueue, so either order is correct.
                if (result.Succeeded || (result.Steps is [{ Item: { } last }]
                    && await TryAppendAsync(values, StampAfter(last), letter: null, cancel).ConfigureAwait(false)))
                {
                    return;
                }
            }
            catch (KvorumRefusedException)
            {
                // Fall back to reading first. If the refusal has another cause, the code below throws it again.
                _readsFirst = true;
            }
        }

        // The condition fails only if another call drew the same ids.
        while (!await TryAppendAsync(values, await ReadStampAsync(cancel).ConfigureAwait(false), letter: null, cancel)
            .ConfigureAwait(false))
        {
            cancel.ThrowIfCancellationRequested();
        }
    }

    /// <returns>False if it was already requeued or deleted.</returns>
    public async Task<bool> RequeueAsync(KeyValue letter, CancellationToken cancel)
    {
        while (!await TryAppendAsync([letter.Value], await ReadStampAsync(cancel).ConfigureAwait(false), letter, cancel)
            .ConfigureAwait(false))
        {
            var now = await client.GetAsync(letter.Key, options: null, cancel).ConfigureAwait(false);
            if (now?.ModRevision != letter.ModRevision)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Moves a failed item. Depending on its attempts, it returns to the front, goes behind the other items with a
    /// retry delay, or becomes a dead letter.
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
                client.Logger.ItemDied(attempts, dead.ToString());
            }

            return moved;
        }

        if (attempts < AttemptsInPlace)
        {
            return await ReturnAsync(guard(), item, attempts).ConfigureAwait(false);
        }

        var delay = TimeSpan.FromSeconds(Math.Min(Math.Pow(2, attempts - 1), DelayMax.TotalSeconds));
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
    /// Returns a taken item to the front of the queue. The item gets a new key, because attempts are counted by the
    /// key's version, which cannot be lowered.
    /// </summary>
    /// <param name="attempts">The number of attempts that remain counted.</param>
    public Task<Bytes?> ReturnAsync(Transaction guard, KeyValue item, long attempts) =>
        MoveAsync(guard, item, KeyOf(new QueueId(ItemState.Retry, item.ModRevision, attempts)));

    /// <summary>
    /// Undoes the count of the current attempt while the client is being disposed. The item's work may still be
    /// running, so the item stays reserved until its lease is revoked or expires.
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

    public Bytes KeyOf(QueueId id) => QueueKeys.Join(keys.Items, id.ToString());

    /// <summary>
    /// Moves an item and delays its retry. A marker key under <c>taken/</c> is attached to a lease that expires with
    /// the delay, so consumers of every release skip the item until then.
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
    /// The timestamp after that of the given item; null if there is none, in which case random ids must be used.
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
        IReadOnlyList<Bytes> values, long? stamp, KeyValue? letter, CancellationToken cancel)
    {
        var unique = stamp is { } known ? Draw(known) : Guid.NewGuid().ToString("N");
        var append = new Transaction().If(stamp is null ? [] : (Condition[])[Condition.Missing(KeyOf(unique, 0))])
            .Then(PutsOf(unique, values));
        if (letter is not null)
        {
            append.If(Condition.ModRevision(letter.Key, letter.ModRevision)).Then(Step.Delete(letter.Key));
        }

        return (await client.CommitAsync(append, options: null, cancel).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>Returns a timestamp that is higher than those of all enqueued items.</summary>
    /// <returns>Null if the ids must be random.</returns>
    private async Task<long?> ReadStampAsync(CancellationToken cancel)
    {
        if (_isReadDenied)
        {
            return null;
        }

        try
        {
            // List only the keys from the proposed timestamp on, because etcd sorts the entire range to find its last
            // key.
            var stamp = ProposeStamp();
            var page = await client.ListAsync(StampedFrom(stamp), Last, cancel).ConfigureAwait(false);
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

using Google.Protobuf.Collections;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Writes, and reads that ask the cluster.</content>
public sealed partial class DistributedDictionary<TValue>
{
    /// <summary>How often <see cref="UpdateAsync"/> tries to be faster than the others.</summary>
    private const int UpdatesMax = 100;

    /// <summary>The longest pause between two tries of an update, in milliseconds; chance draws each.</summary>
    private const int UpdatePauseMsMax = 64;

    /// <summary>
    /// Reads one value from the cluster, with every write that was acknowledged to anybody before this call
    /// (linearizable). The copy may show it a moment later.
    /// </summary>
    /// <returns>Null when there is no such key: <c>(await prices.ReadAsync("tea"))?.Value</c>.</returns>
    /// <exception cref="KvorumUnreadableValueException">What the key holds is no such value.</exception>
    public async Task<StoredValue<TValue>?> ReadAsync(string key, CancellationToken cancel = default) =>
        await _client.GetAsync(At(key), options: null, cancel).ConfigureAwait(false) is { } found
            ? _codec.Decode(found)
            : null;

    /// <summary>
    /// Writes a value. Completes when a majority of the nodes has it on disk and this program's own copy shows it;
    /// other programs see it some milliseconds later.
    /// </summary>
    /// <param name="ttl">
    /// The key ends so long after this write, in whole seconds, rounded up, and at least one and a half election
    /// timeouts; null for never. Each write sets it anew.
    /// </param>
    /// <returns>The revision that holds it.</returns>
    /// <remarks>
    /// Where no node can tell the copy of the write within <see cref="KvorumClientOptions.Timeout"/>, this completes
    /// all the same, and says so in the log. A frozen copy stays as it is.
    /// </remarks>
    /// <exception cref="KvorumClientException">
    /// It was not written, or nobody knows: <see cref="KvorumClientException.IsSafeToRetry"/> tells.
    /// </exception>
    public async Task<long> SetAsync(
        string key, TValue value, TimeSpan? ttl = null, CancellationToken cancel = default)
    {
        var at = At(key);
        var left = _copy.Picture.Values.GetValueOrDefault(key)?.LeaseId ?? 0;
        var options = new PutOptions { Ttl = ttl };
        var revision = await _client.PutAsync(at, _codec.Encode(value), options, cancel).ConfigureAwait(false);
        if (ttl is null)
        {
            await _client.EndLeftLeaseAsync(at, left, cancel).ConfigureAwait(false);
        }

        await ShowAsync(revision, isTold: true, cancel).ConfigureAwait(false);
        return revision;
    }

    /// <summary>Removes a key. Completes when a majority has that on disk and the own copy shows it.</summary>
    /// <returns>Whether there was one.</returns>
    public async Task<bool> RemoveAsync(string key, CancellationToken cancel = default)
    {
        var at = At(key);
        var left = _copy.Picture.Values.GetValueOrDefault(key)?.LeaseId ?? 0;
        var done = await _client.CommitAsync(new Transaction().Then(Step.Delete(at)), options: null, cancel)
            .ConfigureAwait(false);
        await _client.EndLeftLeaseAsync(at, left, cancel).ConfigureAwait(false);
        var wasThere = done.Steps[0].DeletedCount > 0;
        await ShowAsync(done.Revision, wasThere, cancel).ConfigureAwait(false);
        return wasThere;
    }

    /// <summary>Writes a value unless the key has one.</summary>
    /// <returns>The value the key has now: of all who do this at once, everyone gets the same.</returns>
    public Task<TValue> GetOrAddAsync(string key, TValue value, CancellationToken cancel = default) =>
        GetOrAddAsync(key, () => value, cancel);

    /// <summary>Writes a value unless the key has one.</summary>
    /// <param name="make">
    /// Runs when the key is missing; what it makes is dropped when another program is faster.
    /// </param>
    /// <returns>The value the key has now: of all who do this at once, everyone gets the same.</returns>
    public async Task<TValue> GetOrAddAsync(string key, Func<TValue> make, CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        var at = At(key);
        var found = await _client.GetAsync(at, options: null, cancel).ConfigureAwait(false);
        if (found is null)
        {
            var value = make();
            var add = new Transaction()
                .If(Condition.Missing(at)).Then(Step.Put(at, _codec.Encode(value))).Else(Step.Get(at));
            var done = await _client.CommitAsync(add, options: null, cancel).ConfigureAwait(false);
            if (done.Succeeded)
            {
                await ShowAsync(done.Revision, isTold: true, cancel).ConfigureAwait(false);
                return value;
            }

            // A retry may be answered without what a first try had read, if that was large.
            found = done.Steps.Count > 0
                ? done.Steps[0].Item
                : await _client.GetAsync(at, options: null, cancel).ConfigureAwait(false);
            if (found is null)
            {
                throw new KvorumUnavailableException($"Key '{at}' was removed before it could be read.");
            }
        }

        var there = _codec.Decode(found);
        await ShowAsync(there.Revision, isTold: true, cancel).ConfigureAwait(false);
        return there.Value;
    }

    /// <summary>
    /// Replaces a value by what is made of it, so that no update of others is lost: when another program was faster,
    /// the new value is read and changed again (compare-and-swap). A time to live goes on.
    /// </summary>
    /// <param name="change">Runs once for each try, so it may do nothing but compute.</param>
    /// <returns>The value written.</returns>
    /// <exception cref="KeyNotFoundException">There is no such key.</exception>
    /// <exception cref="KvorumContentionException">
    /// 100 times others were faster; nothing was written. It takes that many programs that write one key without a
    /// pause.
    /// </exception>
    /// <exception cref="KvorumOutcomeUnknownException">It may be applied: read before you try again.</exception>
    public Task<TValue> UpdateAsync(string key, Func<TValue, TValue> change, CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        return ReplaceAsync(
            key,
            found => found is not null
                ? change(found.Value)
                : throw new KeyNotFoundException($"Dictionary '{Name}' has no key '{key}' to update."),
            cancel);
    }

    /// <summary>As <see cref="UpdateAsync"/>; a missing key is added.</summary>
    /// <param name="added">The value for a missing key.</param>
    public Task<TValue> AddOrUpdateAsync(
        string key, TValue added, Func<TValue, TValue> change, CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        return ReplaceAsync(key, found => found is null ? added : change(found.Value), cancel);
    }

    /// <summary>
    /// Runs a transaction over several keys, of this dictionary and of others: all of it happens at one revision, or
    /// none. Completes when a majority has it on disk and this copy shows it.
    /// </summary>
    /// <example>
    /// <code>
    /// var tea = await stock.ReadAsync("tea");
    /// var sold = await stock.CommitAsync(new Transaction()
    ///     .If(stock.IsUnchanged("tea", tea), orders.IsMissing("17"))
    ///     .Then(stock.SetStep("tea", tea!.Value - 1), orders.SetStep("17", order)));
    /// </code>
    /// </example>
    /// <returns><see cref="TransactionResult.Succeeded"/> says whether the conditions held.</returns>
    public async Task<TransactionResult> CommitAsync(Transaction transaction, CancellationToken cancel = default)
    {
        var done = await _client.CommitAsync(transaction, options: null, cancel).ConfigureAwait(false);
        if (HasWrites(done.Succeeded ? transaction.Message.Success : transaction.Message.Failure))
        {
            await ShowAsync(done.Revision, isTold: false, cancel).ConfigureAwait(false);
        }

        return done;
    }

    /// <summary>The key holds what <see cref="ReadAsync"/> returned; null: it is missing.</summary>
    public Condition IsUnchanged(string key, StoredValue<TValue>? seen) =>
        Condition.ModRevision(_codec.KeyOf(key), seen?.Revision ?? 0);

    public Condition IsThere(string key) => Condition.Exists(_codec.KeyOf(key));

    public Condition IsMissing(string key) => Condition.Missing(_codec.KeyOf(key));

    /// <summary>Writes a value as part of a transaction.</summary>
    /// <param name="leaseId">The key ends with this lease; 0 for none.</param>
    public Step SetStep(string key, TValue value, long leaseId = 0) =>
        Step.Put(_codec.KeyOf(key), _codec.Encode(value), leaseId);

    /// <summary>Removes a key as part of a transaction.</summary>
    public Step RemoveStep(string key) => Step.Delete(_codec.KeyOf(key));

    /// <summary>The key in the cluster, for a call that goes there.</summary>
    private Bytes At(string key)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
        return _codec.KeyOf(key);
    }

    private static bool HasWrites(RepeatedField<V3.RequestOp> steps) =>
        steps.Any(step => step.RequestCase is not V3.RequestOp.RequestOneofCase.RequestRange);

    private async Task<TValue> ReplaceAsync(
        string key, Func<StoredValue<TValue>?, TValue> next, CancellationToken cancel)
    {
        var at = At(key);
        for (var update = 1; update <= UpdatesMax; update++)
        {
            var found = await _client.GetAsync(at, options: null, cancel).ConfigureAwait(false);
            var value = next(found is null ? null : _codec.Decode(found));
            var replace = new Transaction()
                .If(Condition.ModRevision(at, found?.ModRevision ?? 0))
                .Then(Step.Put(at, _codec.Encode(value), found?.LeaseId ?? 0));
            var done = await _client.CommitAsync(replace, options: null, cancel).ConfigureAwait(false);
            if (done.Succeeded)
            {
                await ShowAsync(done.Revision, isTold: true, cancel).ConfigureAwait(false);
                return value;
            }

            var pauseMs = Random.Shared.Next(Math.Min(1 << Math.Min(update, 10), UpdatePauseMsMax));
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), _client.Options.Time, cancel).ConfigureAwait(false);
        }

        throw new KvorumContentionException(
            $"Key '{at}': gave up after {UpdatesMax} write conflicts. Nothing was written; retry later, or reduce "
            + "contention on this key.");
    }
}

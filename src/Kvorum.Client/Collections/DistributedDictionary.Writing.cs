using Google.Protobuf.Collections;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Writes, and reads that bypass the local copy.</content>
public sealed partial class DistributedDictionary<TValue>
{
    /// <summary>The maximum number of compare-and-swap attempts of <see cref="UpdateAsync"/>.</summary>
    private const int UpdatesMax = 100;

    /// <summary>The upper bound of the random back-off between update attempts, in milliseconds.</summary>
    private const int UpdatePauseMsMax = 64;

    /// <summary>
    /// Reads one value from the cluster with a linearizable read. The local copy may briefly lag behind the result.
    /// </summary>
    /// <returns>Null if the key does not exist: <c>(await prices.ReadAsync("tea"))?.Value</c>.</returns>
    /// <exception cref="KvorumUnreadableValueException">The stored value cannot be deserialized.</exception>
    public async Task<StoredValue<TValue>?> ReadAsync(string key, CancellationToken cancellationToken = default) =>
        await _client.GetAsync(At(key), options: null, cancellationToken).ConfigureAwait(false) is { } found
            ? _codec.Decode(found)
            : null;

    /// <summary>
    /// Writes a value. Completes when a majority of the nodes has it on disk and the local copy shows it. Other
    /// processes see it shortly afterwards.
    /// </summary>
    /// <param name="ttl">
    /// The key's time to live, rounded up to whole seconds and at least 1.5 election timeouts; null for no expiry. Each
    /// write replaces the previous expiry.
    /// </param>
    /// <returns>The revision of the write.</returns>
    /// <remarks>
    /// If the local copy does not receive the write within <see cref="KvorumClientOptions.Timeout"/>, the call logs
    /// this and still succeeds. A frozen copy is not updated.
    /// </remarks>
    /// <exception cref="KvorumClientException">
    /// The write failed or its outcome is unknown; see <see cref="KvorumClientException.IsSafeToRetry"/>.
    /// </exception>
    public async Task<long> SetAsync(
        string key, TValue value, TimeSpan? ttl = null, CancellationToken cancellationToken = default)
    {
        var at = At(key);
        var left = _copy.Snapshot.Values.GetValueOrDefault(key)?.LeaseId ?? 0;
        var options = new PutOptions { Ttl = ttl };
        var revision = await _client.PutAsync(at, _codec.Encode(value), options, cancellationToken)
            .ConfigureAwait(false);
        if (ttl is null)
        {
            await _client.RevokeDetachedLeaseAsync(at, left, cancellationToken).ConfigureAwait(false);
        }

        await MakeVisibleAsync(revision, hasEvent: true, cancellationToken).ConfigureAwait(false);
        return revision;
    }

    /// <summary>Like <see cref="SetAsync"/> without an expiry, but only if the key has the given revision.</summary>
    /// <param name="revision">
    /// The <see cref="StoredValue{TValue}.Revision"/> that <see cref="ReadAsync"/> returned, as from an HTTP
    /// <c>If-Match</c> header; 0 if the key must not exist.
    /// </param>
    /// <returns>The key's new revision; null if the key had another revision, and nothing was written.</returns>
    public async Task<long?> TrySetAsync(
        string key, TValue value, long revision, CancellationToken cancellationToken = default)
    {
        var at = At(key);
        var left = _copy.Snapshot.Values.GetValueOrDefault(key)?.LeaseId ?? 0;
        var written = await _client.TryPutAsync(at, _codec.Encode(value), revision, leaseId: 0, cancellationToken)
            .ConfigureAwait(false);
        if (written is not null)
        {
            await _client.RevokeDetachedLeaseAsync(at, left, cancellationToken).ConfigureAwait(false);
            await MakeVisibleAsync(written.Value, hasEvent: true, cancellationToken).ConfigureAwait(false);
        }

        return written;
    }

    /// <summary>
    /// Removes a key. Completes when the removal is durable on a majority and visible in the local copy.
    /// </summary>
    /// <returns>Whether the key existed.</returns>
    public async Task<bool> RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        var at = At(key);
        var left = _copy.Snapshot.Values.GetValueOrDefault(key)?.LeaseId ?? 0;
        var done = await _client.CommitAsync(new Transaction().Then(Step.Delete(at)), options: null, cancellationToken)
            .ConfigureAwait(false);
        await _client.RevokeDetachedLeaseAsync(at, left, cancellationToken).ConfigureAwait(false);
        var wasThere = done.Steps[0].DeletedCount > 0;
        await MakeVisibleAsync(done.Revision, wasThere, cancellationToken).ConfigureAwait(false);
        return wasThere;
    }

    /// <summary>Returns the key's value, or atomically adds one if the key is missing.</summary>
    /// <returns>The stored value. Concurrent callers all get the same one.</returns>
    public Task<TValue> GetOrAddAsync(string key, TValue value, CancellationToken cancellationToken = default) =>
        GetOrAddAsync(key, () => value, cancellationToken);

    /// <summary>Returns the key's value, or atomically adds one if the key is missing.</summary>
    /// <param name="make">
    /// Creates the value if the key is missing. Its result is discarded if another writer adds the key first.
    /// </param>
    /// <returns>The stored value. Concurrent callers all get the same one.</returns>
    public async Task<TValue> GetOrAddAsync(
        string key, Func<TValue> make, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        var at = At(key);
        var found = await _client.GetAsync(at, options: null, cancellationToken).ConfigureAwait(false);
        if (found is null)
        {
            var value = make();
            var add = new Transaction()
                .If(Condition.Missing(at)).Then(Step.Put(at, _codec.Encode(value))).Else(Step.Get(at));
            var done = await _client.CommitAsync(add, options: null, cancellationToken).ConfigureAwait(false);
            if (done.Succeeded)
            {
                await MakeVisibleAsync(done.Revision, hasEvent: true, cancellationToken).ConfigureAwait(false);
                return value;
            }

            // If the transaction was retried, its response omits the results of its steps when they are large. Read the
            // key again in that case.
            found = done.Steps.Count > 0
                ? done.Steps[0].Item
                : await _client.GetAsync(at, options: null, cancellationToken).ConfigureAwait(false);
            if (found is null)
            {
                throw new KvorumUnavailableException($"Key '{at}' was removed before it could be read.");
            }
        }

        var there = _codec.Decode(found);
        await MakeVisibleAsync(there.Revision, hasEvent: true, cancellationToken).ConfigureAwait(false);
        return there.Value;
    }

    /// <summary>
    /// Atomically updates a value by compare-and-swap, and retries if another writer changes it first. The key keeps
    /// its expiry. Concurrent updates of one key through this object take turns, and each has its own revision.
    /// </summary>
    /// <param name="change">Computes the new value. It runs once per attempt, so it must have no side effects.</param>
    /// <returns>The value written.</returns>
    /// <exception cref="KeyNotFoundException">The key does not exist.</exception>
    /// <exception cref="KvorumContentionException">
    /// 100 attempts conflicted with other writers, or the call waited for the client's timeout behind an update that
    /// gave up in that way. Nothing was written.
    /// </exception>
    /// <exception cref="KvorumOutcomeUnknownException">
    /// The update may have been applied, or may still be, so a retry can apply it twice.
    /// </exception>
    public Task<TValue> UpdateAsync(
        string key, Func<TValue, TValue> change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        return ReplaceAsync(
            key,
            found => found is not null
                ? change(found.Value)
                : throw new KeyNotFoundException($"Dictionary '{Name}' has no key '{key}' to update."),
            cancellationToken);
    }

    /// <summary>Like <see cref="UpdateAsync"/>, but adds the key if it is missing.</summary>
    /// <param name="added">The value for a missing key.</param>
    public Task<TValue> AddOrUpdateAsync(
        string key, TValue added, Func<TValue, TValue> change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        return ReplaceAsync(key, found => found is null ? added : change(found.Value), cancellationToken);
    }

    /// <summary>
    /// Runs an atomic transaction on keys of this and other dictionaries. Completes when it is durable on a majority
    /// and visible in this dictionary's local copy.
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
    public async Task<TransactionResult> CommitAsync(
        Transaction transaction, CancellationToken cancellationToken = default)
    {
        var done = await _client.CommitAsync(transaction, options: null, cancellationToken).ConfigureAwait(false);
        if (HasWrites(done.Succeeded ? transaction.Message.Success : transaction.Message.Failure))
        {
            await MakeVisibleAsync(done.Revision, hasEvent: false, cancellationToken).ConfigureAwait(false);
        }

        return done;
    }

    /// <summary>
    /// A condition that the key is unchanged since <see cref="ReadAsync"/> returned <paramref name="seen"/>. Null means
    /// that it is still missing.
    /// </summary>
    public Condition IsUnchanged(string key, StoredValue<TValue>? seen) =>
        Condition.ModRevision(_codec.KeyOf(key), seen?.Revision ?? 0);

    public Condition IsThere(string key) => Condition.Exists(_codec.KeyOf(key));

    public Condition IsMissing(string key) => Condition.Missing(_codec.KeyOf(key));

    /// <summary>Writes a value as part of a transaction.</summary>
    /// <param name="leaseId">The lease to attach the key to; 0 for none.</param>
    public Step SetStep(string key, TValue value, long leaseId = 0) =>
        Step.Put(_codec.KeyOf(key), _codec.Encode(value), leaseId);

    /// <summary>Removes a key as part of a transaction.</summary>
    public Step RemoveStep(string key) => Step.Delete(_codec.KeyOf(key));

    /// <summary>Returns the full key in the cluster, and throws if the dictionary is disposed.</summary>
    private Bytes At(string key)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
        return _codec.KeyOf(key);
    }

    private static bool HasWrites(RepeatedField<V3.RequestOp> steps) =>
        steps.Any(step => step.RequestCase is not V3.RequestOp.RequestOneofCase.RequestRange);

    private async Task<TValue> ReplaceAsync(
        string key, Func<StoredValue<TValue>?, TValue> next, CancellationToken cancellationToken)
    {
        var at = At(key);
        using var turn = await _turns.TakeAsync(key, cancellationToken).ConfigureAwait(false);
        try
        {
            var (value, revision) = await SwapAsync(at, next, turn, cancellationToken).ConfigureAwait(false);
            await MakeVisibleAsync(revision, hasEvent: true, cancellationToken).ConfigureAwait(false);
            return value;
        }
        catch (KvorumClientException e)
            when (e is KvorumUnavailableException or KvorumOutcomeUnknownException or KvorumContentionException)
        {
            turn.EndAfterFailure(e);
            throw;
        }
    }

    /// <summary>Repeats a read and a conditional write until the write succeeds, and then ends the turn.</summary>
    private async Task<(TValue Value, long Revision)> SwapAsync(
        Bytes at, Func<StoredValue<TValue>?, TValue> next, UpdateTurns.Turn turn, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
        for (var update = 1; update <= UpdatesMax; update++)
        {
            var began = _client.Time.GetTimestamp();
            var found = await _client.GetAsync(at, options: null, cancellationToken).ConfigureAwait(false);
            var value = turn.Run(() => next(found is null ? null : _codec.Decode(found)));
            var written = await _client
                .TryPutAsync(at, _codec.Encode(value), found?.ModRevision ?? 0, found?.LeaseId ?? 0, cancellationToken)
                .ConfigureAwait(false);
            if (written is { } revision)
            {
                turn.EndAfterWrite(_client.Time.GetElapsedTime(began));
                return (value, revision);
            }

            var pauseMs = Random.Shared.Next(Math.Min(1 << Math.Min(update, 10), UpdatePauseMsMax));
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), _client.Time, cancellationToken).ConfigureAwait(false);
        }

        throw new KvorumContentionException(
            $"Key '{at}': gave up after {UpdatesMax} write conflicts. Nothing was written; retry later, or reduce "
            + "contention on this key.");
    }
}

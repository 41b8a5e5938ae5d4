using System.Diagnostics;
using System.Globalization;

namespace Kvorum.Client;

/// <summary>A 64-bit counter that processes share. Thread-safe.</summary>
/// <remarks>
/// <para>Each completed addition counts exactly once, even if nodes fail, and returns the total immediately after it.
/// Additions of 1 therefore return distinct numbers, which can serve as ids unless the key expires.</para>
/// <para>After a <see cref="KvorumOutcomeUnknownException"/> or a cancellation, the addition counts either once or not
/// at all.</para>
/// <para>The total is stored in one key as decimal text; a missing key is 0. Concurrent additions on one object are
/// batched into one or two writes. Processes contend for the key, so latency grows with their number.</para>
/// </remarks>
public sealed class DistributedCounter
{
    /// <summary>The maximum number of pending additions on this object. Further ones are refused.</summary>
    private const int WaitingMax = 100_000;

    /// <summary>
    /// The number of write conflicts after which a batch of additions fails. With back-off, that many attempts take
    /// about 10 s.
    /// </summary>
    private const int TriesMax = 1_000;

    private const int PauseMillisecondsMax = 20;

    private readonly KvorumClient _client;
    private readonly Bytes _key;
    private readonly TimeSpan? _ttl;
    private readonly Lock _lock = new();
    private List<Addition> _waiting = [];
    private bool _isAdding;

    /// <summary>
    /// The last known total, which the next compare-and-swap expects. Only the running batch accesses it.
    /// </summary>
    private Reading _last = new(0, 0);

    /// <param name="key">The key that stores the total.</param>
    /// <param name="ttl">
    /// The key's time to live, rounded up to whole seconds; null for no expiry. It starts when an addition creates the
    /// key, and later additions neither extend nor remove it. After the expiry, the total starts again at 0.
    /// </param>
    public DistributedCounter(KvorumClient client, string key, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(key);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl ?? TimeSpan.MaxValue, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _key = key;
        _ttl = ttl;
    }

    /// <summary>Adds to the counter. The amount may be negative.</summary>
    /// <returns>The total after this addition.</returns>
    /// <exception cref="OverflowException">The total would not fit in 64 bits; nothing was added.</exception>
    /// <exception cref="KvorumUnreadableValueException">The key does not hold a number; nothing was added.</exception>
    /// <exception cref="KvorumUnavailableException">
    /// The cluster was unavailable or contention was too high; nothing was added.
    /// </exception>
    public Task<long> AddAsync(long delta = 1, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var addition = new Addition(delta);
        bool isFirst;
        lock (_lock)
        {
            if (_waiting.Count == WaitingMax)
            {
                throw new KvorumUnavailableException(
                    $"Counter {_key}: {WaitingMax} additions are already pending; nothing was added.");
            }

            _waiting.Add(addition);
            isFirst = !_isAdding;
            _isAdding = true;
        }

        if (isFirst)
        {
            _ = AddWaitingAsync();
        }

        return cancellationToken.CanBeCanceled ? addition.Done.Task.MayBeAbandoned().WaitAsync(
            cancellationToken) : addition.Done.Task;
    }

    /// <summary>Reads the total, including every addition that completed before this call.</summary>
    /// <exception cref="KvorumUnreadableValueException">The key does not hold a number.</exception>
    public async Task<long> GetAsync(CancellationToken cancellationToken = default) =>
        ToReading(await _client.GetAsync(_key, options: null, cancellationToken).ConfigureAwait(false)).Number;

    /// <summary>Atomically reads the total and resets it to 0.</summary>
    /// <returns>The total before the reset.</returns>
    public async Task<long> ResetAsync(CancellationToken cancellationToken = default)
    {
        var reset = new Transaction().Then(Step.Get(_key), Step.Delete(_key));
        var result = await _client.CommitAsync(reset, options: null, cancellationToken).ConfigureAwait(false);
        var before = result.Steps[0].Item;
        await _client.RevokeDetachedLeaseAsync(_key, before?.LeaseId ?? 0, cancellationToken).ConfigureAwait(false);
        return ToReading(before).Number;
    }

    /// <summary>Commits the pending additions in batches until none is left.</summary>
    private async Task AddWaitingAsync()
    {
        while (true)
        {
            List<Addition> additions;
            lock (_lock)
            {
                additions = _waiting;
                _isAdding = additions.Count > 0;
                _waiting = [];
            }

            if (additions.Count == 0)
            {
                return;
            }

            try
            {
                await AddAsync(additions).ConfigureAwait(false);
            }
#pragma warning disable CA1031 // Every exception is passed to the waiting callers.
            catch (Exception e)
#pragma warning restore CA1031
            {
                additions.ForEach(addition => addition.Done.TrySetException(e));
            }

            // Detach from the trace of the caller that started this loop, because later batches belong to other
            // callers.
            Activity.Current = null;
        }
    }

    private async Task AddAsync(List<Addition> additions)
    {
        if (_ttl is not null && _last.Revision == 0)
        {
            // Read first, so that a lease is granted only for a key that is missing.
            _last = ToReading(await _client.GetAsync(_key).ConfigureAwait(false));
        }

        for (var tries = 0; tries < TriesMax; tries++)
        {
            var sum = _last.Number;
            additions.ForEach(addition => addition.AddTo(ref sum));
            var writing = _last.Revision == 0 && _ttl is { } ttl
                ? TryCreateAsync(sum, ttl)
                : TryWriteAsync(sum, _last.LeaseId);
            if (await writing.ConfigureAwait(false))
            {
                additions.ForEach(addition => addition.Complete());
                return;
            }

            if (tries > 0) // Skip the back-off after the first conflict: the cached total may have been stale.
            {
                var pause = TimeSpan.FromMilliseconds(
                    Random.Shared.NextDouble() * Math.Min(PauseMillisecondsMax, 2 * tries));
                await Task.Delay(pause, _client.Time).ConfigureAwait(false);
            }
        }

        throw new KvorumUnavailableException(
            $"Counter {_key}: gave up after {TriesMax} write conflicts; nothing was added.");
    }

    /// <summary>
    /// Creates the key with a lease of its own. After an unknown outcome the lease is left to expire, because revoking
    /// it could delete additions that have counted.
    /// </summary>
    private async Task<bool> TryCreateAsync(long sum, TimeSpan ttl)
    {
        var lease = await _client.GrantKeyLeaseAsync(_key, ttl).ConfigureAwait(false);
        try
        {
            if (await TryWriteAsync(sum, lease).ConfigureAwait(false))
            {
                return true;
            }
        }
        catch (KvorumRefusedException e) when (e.Reason == "NotFound")
        {
            return false; // The lease expired before the write.
        }
        catch (KvorumRefusedException)
        {
            await _client.RevokeDetachedLeaseAsync(_key, lease, CancellationToken.None).ConfigureAwait(false);
            throw;
        }

        await _client.RevokeDetachedLeaseAsync(_key, lease, CancellationToken.None).ConfigureAwait(false);
        return false;
    }

    /// <summary>Writes the total if the key is unchanged, and updates the last known total in either case.</summary>
    private async Task<bool> TryWriteAsync(long sum, long leaseId)
    {
        Bytes stored = sum.ToString(CultureInfo.InvariantCulture);
        var add = new Transaction()
            .If(_last.IsUnchanged(_key))
            .Then(Step.Put(_key, stored, leaseId))
            .Else(Step.Get(_key));
        var result = await _client.CommitAsync(add).ConfigureAwait(false);
        _last = result.Succeeded ? new Reading(sum, result.Revision, stored, leaseId) : ToReading(result.Steps[0].Item);
        return result.Succeeded;
    }

    private Reading ToReading(KeyValue? found)
    {
        if (found is null)
        {
            return new Reading(0, 0);
        }

        return long.TryParse(
            found.Value.Span, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? new Reading(number, found.ModRevision, found.Value, found.LeaseId)
            : throw new KvorumUnreadableValueException(
                $"{_key}", found.ModRevision,
                $"Key {_key}: expected a 64-bit integer, found '{found.Text}'.");
    }

    /// <param name="Revision">The key's mod revision; 0 if it does not exist.</param>
    /// <param name="Stored">The key's exact value.</param>
    private readonly record struct Reading(long Number, long Revision, Bytes Stored = default, long LeaseId = 0)
    {
        /// <summary>
        /// Returns the transaction conditions that check that the key is unchanged. They compare the value as well as
        /// the revision, because a revision number can be reused after a restore from a backup.
        /// </summary>
        public Condition[] IsUnchanged(Bytes key) => Revision == 0
            ? [Condition.Missing(key)]
            : [Condition.ModRevision(key, Revision), Condition.Value(key, Stored)];
    }

    /// <summary>One pending addition.</summary>
    private sealed class Addition(long delta)
    {
        private long? _sum;

        public TaskCompletionSource<long> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Adds the delta to the running sum, unless that would overflow.</summary>
        public void AddTo(ref long sum)
        {
            var next = (Int128)sum + delta;
            _sum = next >= long.MinValue && next <= long.MaxValue ? (long)next : null;
            sum = _sum ?? sum;
        }

        public void Complete()
        {
            if (_sum is { } sum)
            {
                Done.TrySetResult(sum);
            }
            else
            {
                Done.TrySetException(new OverflowException(
                    string.Create(CultureInfo.InvariantCulture, $"Adding {delta} overflows the 64-bit counter.")));
            }
        }
    }
}

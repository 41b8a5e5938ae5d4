using System.Collections.Concurrent;
using System.Buffers;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>A distributed cache in which each entry is a key with its own lease.</summary>
/// <remarks>
/// Reads are linearizable, so every instance sees a completed write. Reading an entry renews its sliding expiration. A
/// renewal costs a write and is therefore throttled, so an entry may live up to 10% longer than requested.
/// </remarks>
internal sealed class KvorumCache(
    KvorumClient client, string name, TimeSpan defaultSliding, TimeProvider time, ILoggerFactory loggers)
    : IDistributedCache
{
    /// <summary>An entry is renewed at most this many times per sliding expiration period.</summary>
    private const int RenewalsPerLife = 10;

    /// <summary>The maximum number of leases whose last renewal time is remembered.</summary>
    private const int RenewalsMax = 10_000;

    /// <summary>The longest key that a cluster accepts.</summary>
    private const int KeyBytesMax = ushort.MaxValue;

    /// <summary>The TTL is capped at 100 years, below the cluster's limit of 285 years.</summary>
    private static readonly TimeSpan TtlMax = TimeSpan.FromDays(36_500);

    /// <summary>The longest sliding expiration that the entry format allows: 68 years.</summary>
    private static readonly TimeSpan SlidingMax = TimeSpan.FromSeconds(int.MaxValue);

    private readonly ConcurrentDictionary<long, long> _renewedAt = new();
    private readonly CacheBreaker _breaker = new(client, $"{name}/");
    private readonly ILogger _logger = loggers.CreateLogger("Kvorum.Client");

    public byte[]? Get(string key) => Task.Run(() => GetAsync(key)).GetAwaiter().GetResult();

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        (await FindAsync(key, mustRenew: false, token).ConfigureAwait(false))?.Bytes.ToArray();

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        Task.Run(() => SetAsync(key, value, options)).GetAwaiter().GetResult();

    public async Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        var at = KeyOf(key);
        var now = time.GetUtcNow();
        var end = EndOf(options, now);
        var sliding = TimeSpan.Zero;
        if ((options.SlidingExpiration ?? (end is null ? defaultSliding : null)) is { } asked)
        {
            sliding = TimeSpan.FromTicks(Math.Clamp(asked.Ticks, TimeSpan.TicksPerMillisecond, SlidingMax.Ticks));
        }

        // Cap the TTL, because callers often pass the maximum time to mean "never".
        var ttl = sliding > TimeSpan.Zero ? sliding + (sliding / RenewalsPerLife) : TtlMax;
        ttl = end - now is { } left && left < ttl ? left : ttl;

        // Leases do not count down during an outage, so readers also check the stored absolute expiration.
        var stored = new CacheValue(sliding, end, value).Encode();
        await _breaker.RunAsync(() => client.PutAsync(at, stored, new PutOptions { Ttl = ttl }, token), token)
            .ConfigureAwait(false);
    }

    public void Refresh(string key) => Task.Run(() => RefreshAsync(key)).GetAwaiter().GetResult();

    public Task RefreshAsync(string key, CancellationToken token = default) =>
        FindAsync(key, mustRenew: true, token);

    public void Remove(string key) => Task.Run(() => RemoveAsync(key)).GetAwaiter().GetResult();

    public async Task RemoveAsync(string key, CancellationToken token = default)
    {
        var at = KeyOf(key);
        var before = Step.List(KeyRange.Of(at), new ListOptions { IsKeysOnly = true });
        var remove = new Transaction().Then(before, Step.Delete(at));
        var done = await _breaker.RunAsync(() => client.CommitAsync(remove, options: null, token), token)
            .ConfigureAwait(false);
        if (done.Steps is not [{ Item: { } removed }, ..] || !KeyLease.NeedsRevoke(at, removed.LeaseId))
        {
            return;
        }

        try
        {
            // Revoke the entry's lease. No other key uses it, and it would otherwise occupy the cluster's memory until
            // it expires.
            await client.RevokeLeaseAsync(removed.LeaseId, options: null, token).ConfigureAwait(false);
        }
        catch (KvorumClientException)
        {
            // The entry is already removed, and the lease will expire by itself.
        }
    }

    /// <summary>The earlier of the two absolute expirations.</summary>
    private static DateTimeOffset? EndOf(DistributedCacheEntryOptions options, DateTimeOffset now)
    {
        var end = options.AbsoluteExpiration;
        if (end <= now)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options), end, $"Expiration: expected a time after {now:O}, found an earlier one.");
        }

        return options.AbsoluteExpirationRelativeToNow is not { } life ? end
            : life < (end ?? DateTimeOffset.MaxValue) - now ? now + life
            : end ?? DateTimeOffset.MaxValue;
    }

    /// <param name="mustRenew">
    /// Whether to throw if the sliding expiration cannot be renewed. Reads pass false, so that the failure is only
    /// logged and the value is still returned.
    /// </param>
    private async Task<CacheValue?> FindAsync(string key, bool mustRenew, CancellationToken cancellationToken)
    {
        var at = KeyOf(key);
        var found = await _breaker.RunAsync(
            () => client.GetAsync(at, options: null, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        if (found is null)
        {
            return null;
        }

        if (CacheValue.Decode(found.Value.Memory) is not { } stored)
        {
            _logger.CacheForeign($"{at}");
            return null;
        }

        if (stored.End <= time.GetUtcNow())
        {
            return null; // The entry has expired, and its lease will delete the key later.
        }

        if (stored.Sliding > TimeSpan.Zero && IsRenewalDue(found.LeaseId, stored.Sliding / RenewalsPerLife))
        {
            await RenewAsync(at, found.LeaseId, mustRenew, cancellationToken).ConfigureAwait(false);
        }

        return stored;
    }

    private bool IsRenewalDue(long lease, TimeSpan interval) =>
        !_renewedAt.TryGetValue(lease, out var at) || time.GetElapsedTime(at) >= interval;

    private async Task RenewAsync(Bytes key, long lease, bool mustRenew, CancellationToken cancellationToken)
    {
        if (_renewedAt.Count >= RenewalsMax)
        {
            _renewedAt.Clear(); // Forgetting a lease only costs one extra renewal.
        }

        var asked = time.GetTimestamp();
        try
        {
            await client.RenewLeaseAsync(lease, options: null, cancellationToken).ConfigureAwait(false);
            _renewedAt[lease] = asked;
        }
        catch (KvorumClientException e) when (!mustRenew)
        {
            _logger.CacheNotRenewed($"{key}", e.Message);
        }
    }

    /// <summary>
    /// Builds the stored key. A key that is too long or not valid Unicode is hashed and marked with 0xFF, a byte that
    /// never occurs in UTF-8.
    /// </summary>
    private Bytes KeyOf(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        var prefix = Encoding.UTF8.GetBytes($"{name}/");
        var text = new byte[Math.Clamp(KeyBytesMax - prefix.Length, 0, Encoding.UTF8.GetByteCount(key))];
        return Utf8.FromUtf16(key, text, out _, out _, replaceInvalidSequences: false) is OperationStatus.Done
            ? (byte[])[.. prefix, .. text]
            : [.. prefix, 0xFF, .. SHA256.HashData(MemoryMarshal.AsBytes(key.AsSpan()))];
    }
}

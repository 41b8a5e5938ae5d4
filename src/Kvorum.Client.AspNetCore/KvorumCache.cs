using System.Collections.Concurrent;
using System.Buffers;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>A cache for several programs; each entry is a key with a lease of its own.</summary>
/// <remarks>
/// Reads are linearizable: what one program has set the next one finds. An entry with a sliding expiration is renewed
/// when it is asked for; not each time, for that costs a write, so it lives up to a tenth longer than asked for.
/// </remarks>
internal sealed class KvorumCache(
    KvorumClient client, string name, TimeSpan defaultSliding, TimeProvider time, ILoggerFactory loggers)
    : IDistributedCache
{
    /// <summary>A tenth of the sliding expiration: within it an entry is not renewed again.</summary>
    private const int RenewalsPerLife = 10;

    /// <summary>Leases of which this program remembers when it renewed them.</summary>
    private const int RenewalsMax = 10_000;

    /// <summary>The longest key that a cluster takes.</summary>
    private const int KeyBytesMax = ushort.MaxValue;

    /// <summary>A hundred years: the cluster takes leases of up to 285.</summary>
    private static readonly TimeSpan TtlMax = TimeSpan.FromDays(36_500);

    /// <summary>68 years, the most that a stored entry can say.</summary>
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
        var (at, now) = (KeyOf(key), time.GetUtcNow());
        var end = EndOf(options, now);
        var sliding = TimeSpan.Zero;
        if ((options.SlidingExpiration ?? (end is null ? defaultSliding : null)) is { } asked)
        {
            sliding = TimeSpan.FromTicks(Math.Clamp(asked.Ticks, TimeSpan.TicksPerMillisecond, SlidingMax.Ticks));
        }

        // "Never" is often said with the end of time.
        var ttl = sliding > TimeSpan.Zero ? sliding + (sliding / RenewalsPerLife) : TtlMax;
        ttl = end - now is { } left && left < ttl ? left : ttl;

        // The lease stands still during an outage, so readers go by the stored end.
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
            // Nobody else has keys on it, and it would stand in the cluster's memory until its time is over.
            await client.RevokeLeaseAsync(removed.LeaseId, options: null, token).ConfigureAwait(false);
        }
        catch (KvorumClientException)
        {
            // It ends by itself; the entry is removed.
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

    /// <param name="mustRenew">A failed renewal throws. A read has its value, and only logs that.</param>
    private async Task<CacheValue?> FindAsync(string key, bool mustRenew, CancellationToken cancel)
    {
        var at = KeyOf(key);
        var found = await _breaker.RunAsync(() => client.GetAsync(at, options: null, cancel), cancel)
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
            return null; // The lease takes the key away a little later.
        }

        if (stored.Sliding > TimeSpan.Zero && IsRenewalDue(found.LeaseId, stored.Sliding / RenewalsPerLife))
        {
            await RenewAsync(at, found.LeaseId, mustRenew, cancel).ConfigureAwait(false);
        }

        return stored;
    }

    private bool IsRenewalDue(long lease, TimeSpan interval) =>
        !_renewedAt.TryGetValue(lease, out var at) || time.GetElapsedTime(at) >= interval;

    private async Task RenewAsync(Bytes key, long lease, bool mustRenew, CancellationToken cancel)
    {
        if (_renewedAt.Count >= RenewalsMax)
        {
            _renewedAt.Clear(); // Costs each of them one renewal more.
        }

        var asked = time.GetTimestamp();
        try
        {
            await client.RenewLeaseAsync(lease, options: null, cancel).ConfigureAwait(false);
            _renewedAt[lease] = asked;
        }
        catch (KvorumClientException e) when (!mustRenew)
        {
            _logger.CacheNotRenewed($"{key}", e.Message);
        }
    }

    /// <summary>A key that is too long, or not valid Unicode, is hashed. No UTF-8 text has the byte 0xFF.</summary>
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

using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>The user beside a <see cref="TenantFlood"/>. It keeps a short lease and makes small requests.</summary>
internal sealed class CalmTenant : IAsyncDisposable
{
    public const string User = "calm", Prefix = "calm/";

    private const int Callers = 4, Cycle = 50, LeaseSeconds = 3;
    private const string LeasedKey = $"{Prefix}leased";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(5);
    private static readonly ByteString Value = ByteString.CopyFrom(new byte[256]);

    private readonly PeriodicTimer _renewalTimer = new(TimeSpan.FromSeconds(LeaseSeconds / 3.0));
    private readonly ConcurrentQueue<string> _failures = [];
    private readonly TenantCaller _caller;
    private readonly Task _renewing;

    private CalmTenant(TenantCaller caller, long lease)
    {
        _caller = caller;
        _renewing = RenewAsync(lease);
    }

    /// <summary>The error of each failed request or renewal.</summary>
    public IEnumerable<string> Failures => _failures;

    public static async Task<CalmTenant> ConnectAsync(StoreNode node)
    {
        var caller = new TenantCaller(node.Url, node.LogIn(User), Deadline);
        var lease = await caller.GrantAsync(LeaseSeconds);
        await caller.PutAsync(LeasedKey, Value, lease: lease);
        return new CalmTenant(caller, lease);
    }

    /// <returns>The milliseconds of each request, including those that failed.</returns>
    public async Task<double[]> CallAsync(TimeSpan time)
    {
        var clock = Stopwatch.StartNew();
        var latencies = new ConcurrentBag<double>();
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            // The callers begin at different steps, so that even a slow node gets every kind of request.
            for (var step = caller * Cycle / Callers; clock.Elapsed is var began && began < time; step++)
            {
                await RecordFailureAsync(StepAsync($"{Prefix}{caller}", step % Cycle));
                latencies.Add((clock.Elapsed - began).TotalMilliseconds);
                await Task.Delay(2);
            }
        }));
        return [.. latencies];
    }

    /// <summary>Writes a key once the flood has ended, and then reads the leased one.</summary>
    /// <returns>Whether the lease still exists; null if either request failed.</returns>
    public async Task<bool?> FindLeaseAsync()
    {
        try
        {
            await _caller.PutAsync($"{Prefix}after", Value);
            return (await _caller.GetAsync(LeasedKey)).Kvs.Count == 1;
        }
        catch (Exception e) when (TenantCaller.IsFailure(e))
        {
            _failures.Enqueue($"After the flood: {e.Message}");
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        _renewalTimer.Dispose();
        await _renewing;
        _caller.Dispose();
    }

    private async Task StepAsync(string key, int step)
    {
        if (step == 0)
        {
            using var newcomer = _caller.ConnectAgain();
            using var watch = await newcomer.WatchAsync($"{Prefix}watched", watchers: 1);
        }
        else if (step == Cycle / 2)
        {
            var lease = await _caller.GrantAsync(seconds: 60);
            await _caller.CallAsync("Lease/LeaseRevoke", new V3.LeaseRevokeRequest { ID = lease });
        }
        else
        {
            await (step % 2 == 0 ? _caller.PutAsync(key, Value, isRetryable: true) : _caller.GetAsync(key));
        }
    }

    private async Task RenewAsync(long lease)
    {
        while (await _renewalTimer.WaitForNextTickAsync())
        {
            await RecordFailureAsync(_caller.RenewAsync([lease]));
        }
    }

    private async Task RecordFailureAsync(Task request)
    {
        try
        {
            await request;
        }
        catch (Exception e) when (TenantCaller.IsFailure(e))
        {
            _failures.Enqueue(e is OperationCanceledException ? "No response by the deadline." : e.Message);
        }
    }
}

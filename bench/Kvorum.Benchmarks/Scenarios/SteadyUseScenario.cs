using System.Collections.Concurrent;
using static Kvorum.Benchmarks.StoreCaller;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>steady-use [periods] [stores] [seconds per period] [speed]</c>: whether the costs of three nodes level off under
/// a fixed load, with a compaction in each period. Exits with 1 if a call failed.
/// </summary>
internal sealed class SteadyUseScenario : IDisposable
{
    private const string All = "/steady/";
    private const string Jobs = "/steady/jobs/";
    private const int Records = 1_000;
    private const int PresenceSeconds = 5;

    private readonly ConcurrentQueue<double> _latencies = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly StoreNode[] _nodes;
    private readonly StoreCaller[] _callers;
    private int _failures;

    private SteadyUseScenario(StoreNode[] nodes)
    {
        _nodes = nodes;
        _callers = [.. nodes.Select(
            node => new StoreCaller(node.Url, latency => _latencies.Enqueue(latency.TotalMilliseconds)))];
    }

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (periods, period, failures) = (arguments.Count(0, 30), arguments.Seconds(2, 60), 0);
        foreach (var store in arguments.Names(1, UsedStoreScenario.Stores))
        {
            var (program, flags) = UsedStoreScenario.CommandOf(store);
            using var workspace = new Workspace("steady-use");
            var nodes = workspace.StartCluster(program, 3, flags);
            Array.ForEach(nodes, node => node.WaitUntilHealthy());
            Console.WriteLine(
                $"\n| {store}, minute | Calls | Failed | CPU per call, µs | p99, ms | Resident, MiB | Disk, MiB |");
            Console.WriteLine("|--:|--:|--:|--:|--:|--:|--:|");
            using var scenario = new SteadyUseScenario(nodes);
            var load = await scenario.StartLoadAsync(period, speed: arguments.Count(3, 1));
            failures += await scenario.ReportAsync(workspace, periods, period);
            await scenario._stop.CancelAsync();
            await Task.WhenAll(load);
        }

        return failures == 0 ? 0 : 1;
    }

    public void Dispose()
    {
        _stop.Dispose();
        Array.ForEach(_callers, caller => caller.Dispose());
    }

    private static V3.Compare IsUnchanged(string key, long revision) => new()
    {
        Key = TenantCaller.Bytes(key),
        Target = V3.Compare.Types.CompareTarget.Mod,
        ModRevision = revision,
    };

    private static async Task WorkOffAsync(StoreCaller caller)
    {
        await caller.PutAsync($"{Jobs}{DateTime.UtcNow.Ticks:D19}", NewValue());
        var job = (await caller.RangeAsync(Prefix(Jobs, limit: 1))).Kvs[0];
        var key = job.Key.ToStringUtf8();
        await caller.CommitAsync(new() { Compare = { IsUnchanged(key, job.ModRevision) }, Success = { Delete(key) } });
    }

    private static async Task UpdateAsync(StoreCaller caller)
    {
        var key = $"/steady/records/{Random.Shared.Next(Records):D4}";
        var revision = (await caller.RangeAsync(Key(key))).Kvs.FirstOrDefault()?.ModRevision ?? 0;
        var put = Put(key, NewValue());
        await caller.CommitAsync(new() { Compare = { IsUnchanged(key, revision) }, Success = { put } });
    }

    private static async Task AnnounceAsync(StoreCaller caller)
    {
        var lease = await caller.GrantAsync(PresenceSeconds);
        await caller.PutAsync($"/steady/present/{lease:x}", "x", lease);
    }

    /// <returns>The number of failures.</returns>
    private async Task<int> ReportAsync(Workspace workspace, int periods, TimeSpan period)
    {
        var (cpu, total) = (workspace.CpuTime, 0);
        using var timer = new PeriodicTimer(period);
        for (var i = 1; i <= periods && await timer.WaitForNextTickAsync(); i++)
        {
            List<double> latencies = [];
            while (_latencies.TryDequeue(out var latency))
            {
                latencies.Add(latency);
            }

            var (used, failures) = (workspace.CpuTime - cpu, Interlocked.Exchange(ref _failures, 0));
            (cpu, total) = (cpu + used, total + failures);
            Console.WriteLine($"| {(i * period).TotalMinutes:0.##} | {latencies.Count:N0} | {failures:N0} "
                + $"| {used.TotalMicroseconds / latencies.Count:N0} | {latencies.Percentile(99):N1} "
                + $"| {_nodes.Max(node => node.MemoryMebibytes("VmRSS")):N0} "
                + $"| {_nodes.Max(node => node.DiskBytes) / (double)(1 << 20):N1} |");
        }

        return total;
    }

    /// <summary>About 40 calls per second for each unit of speed, spread over the nodes.</summary>
    private async Task<List<Task>> StartLoadAsync(TimeSpan period, int speed)
    {
        var previous = await _callers[0].PutAsync("/steady/start", "");
        List<Task> load =
        [
            RepeatAsync(perSecond: 5 * speed, WorkOffAsync),
            RepeatAsync(perSecond: 5 * speed, UpdateAsync),
            RepeatAsync(perSecond: 2 * speed, AnnounceAsync),
            RepeatAsync(perSecond: speed, ResumeAsync),
            RepeatAsync(1 / period.TotalSeconds, async caller =>
            {
                // As Kubernetes does, up to the revision of the time before.
                (var revision, previous) = (previous, await caller.RevisionAsync());
                await caller.CompactAsync(revision);
            }),
        ];
        foreach (var caller in _callers)
        {
            var lease = await caller.GrantAsync(EtcdMutex.LeaseSeconds);
            var mutex = new EtcdMutex(caller, "/steady/lock/", lease);
            load.Add(RepeatAsync(perSecond: 1, _ => caller.WatchAsync(Prefix(All), 0, long.MaxValue, _stop.Token)));
            load.Add(RepeatAsync(3.0 / EtcdMutex.LeaseSeconds, _ => caller.RenewAsync(lease)));
            load.Add(RepeatAsync(perSecond: speed, async _ =>
            {
                await mutex.LockAsync(_stop.Token);
                await mutex.UnlockAsync();
            }));
        }

        return load;
    }

    /// <summary>A watch that starts at a past revision, as after a lost connection.</summary>
    private async Task ResumeAsync(StoreCaller caller)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        limit.CancelAfter(Limit);
        var revision = await caller.PutAsync("/steady/resumed", "x");
        await caller.WatchAsync(Prefix(All), revision, events: 1, limit.Token);
    }

    /// <summary>Asks the nodes in turn until the run ends. Uses that would overlap are left out.</summary>
    private async Task RepeatAsync(double perSecond, Func<StoreCaller, Task> use)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1 / perSecond));
        await using var stopping = _stop.Token.Register(timer.Dispose);
        for (var i = 0; await timer.WaitForNextTickAsync(); i++)
        {
            try
            {
                await use(_callers[i % _callers.Length]);
            }
            catch (Exception e) when (TenantCaller.IsFailure(e))
            {
                if (!_stop.IsCancellationRequested)
                {
                    Interlocked.Increment(ref _failures);
                    await Console.Error.WriteLineAsync(e.Message);
                }
            }
        }
    }
}

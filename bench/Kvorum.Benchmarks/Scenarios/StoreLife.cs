using System.Diagnostics;
using static Kvorum.Benchmarks.StoreCaller;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>Fills one node, then overwrites, restarts, reads, compacts and empties it, beside a bystander.</summary>
internal sealed class StoreLife(StoreNode node, string flags, int keys, Action<StepCost> report) : IDisposable
{
    public const string Replay = "replay-history";
    public const string SinglePutsReplay = "replay-single-puts";
    public const string Revocation = "revoke-a-fifth";

    /// <summary>A larger store skips the replay of single puts, which would take etcd too long.</summary>
    public const int SinglePutsMax = 50_000;

    private const string All = "/app/";
    private const string Locks = "/lock/";
    private const int BatchKeys = 100;
    private const int Callers = 4;
    private const int IdleChecksMax = 600;

    private static readonly TimeSpan IdleTime = TimeSpan.FromMilliseconds(400);

    private readonly StoreCaller _caller = new(node.Url);
    private readonly StoreCaller _bystander = new(node.Url);

    public async Task RunAsync()
    {
        var filled = await FillAndOverwriteAsync();
        await StepAsync("compare-and-put-5000", cancel => RepeatAsync(32, 5_000, CompareAndPutAsync, cancel));
        var resumed = await _caller.RevisionAsync() + 1;
        await WriteAsync(BatchKeys, PutOf, CancellationToken.None);
        node.Stop();
        await StartAsync("restart");
        await StepAsync("resume-10-watches", cancel => RepeatAsync(
            10, 10, kind => _caller.WatchAsync(Prefix(KindOf(kind)), resumed, BatchKeys / 10, cancel), cancel));
        await ReadHistoryAsync(filled);
        await StepAsync("hash", _ => _caller.CallAsync("Maintenance/HashKV", new V3.HashKVRequest()));
        await StepAsync("backup", _ => _caller.CallAsync("Maintenance/Snapshot", new V3.SnapshotRequest()));
        await StepAsync("compact", CompactAsync);
        await UseLocksAsync();
        await DeleteAsync();
        if (keys <= SinglePutsMax)
        {
            await ReplaySinglePutsAsync();
        }
    }

    public void Dispose()
    {
        _caller.Dispose();
        _bystander.Dispose();
    }

    private static string KindOf(int i) => $"{All}kind-{i % 10}/";

    private static string KeyOf(int i) => $"{KindOf(i)}ns-{i % 997:D3}/item-{i:D8}";

    private static V3.RequestOp PutOf(int i) => Put(KeyOf(i), NewValue());

    private static void Expect(long expected, long found)
    {
        if (found != expected)
        {
            throw new IOException($"Expected {expected} keys, found {found}.");
        }
    }

    private static Task RepeatAsync(int callers, int calls, Func<int, Task> call, CancellationToken cancel) =>
        Parallel.ForAsync(
            0, calls, new ParallelOptions { MaxDegreeOfParallelism = callers, CancellationToken = cancel },
            async (i, _) => await call(i));

    private string ScatteredKey(int i) => KeyOf((int)(i * 7_919L % keys));

    /// <returns>The revision after the fill.</returns>
    private async Task<long> FillAndOverwriteAsync()
    {
        await StartAsync("start");
        await StepAsync("fill", cancel => WriteAsync(keys, PutOf, cancel));
        var filled = await _caller.RevisionAsync();
        await StepAsync("overwrite", cancel => WriteAsync(keys, PutOf, cancel));
        return filled;
    }

    private Task ReplayAsync(string step, long revision) =>
        StepAsync(step, cancel => _caller.WatchAsync(Prefix(All), revision + 1, keys, cancel));

    /// <summary>Replays one event per revision. As in the other replay, a restart first empties the caches.</summary>
    private async Task ReplaySinglePutsAsync()
    {
        var revision = await _caller.RevisionAsync();
        await RepeatAsync(32, keys, i => _caller.PutAsync(KeyOf(i), NewValue()), CancellationToken.None);
        node.Stop();
        StartNode();
        await WaitUntilIdleAsync();
        await ReplayAsync(SinglePutsReplay, revision);
    }

    private async Task ReadHistoryAsync(long revision)
    {
        await ReplayAsync(Replay, revision);
        await StepAsync("old-reads-5000", cancel => RepeatAsync(
            Callers, 5_000, i => _caller.RangeAsync(new(Key(ScatteredKey(i))) { Revision = revision }), cancel));
        await StepAsync("old-list-of-a-tenth", async cancel =>
        {
            var (range, count) = (new V3.RangeRequest(Prefix(KindOf(3), limit: 500)) { Revision = revision }, 0);
            for (var hasMore = true; hasMore; cancel.ThrowIfCancellationRequested())
            {
                var page = await _caller.RangeAsync(range);
                (count, hasMore) = (count + page.Kvs.Count, page.More);
                range.Key = hasMore ? TenantCaller.Bytes($"{page.Kvs[^1].Key.ToStringUtf8()}\0") : range.Key;
            }

            Expect(keys / 10, count);
        });
        await StepAsync("keys-only", _ => _caller.RangeAsync(new(Prefix(All)) { KeysOnly = true }));
        var newest = First(All, V3.RangeRequest.Types.SortTarget.Mod, isDescending: true);
        await StepAsync("newest-key", _ => _caller.RangeAsync(newest));
    }

    /// <summary>Each use of a lock or a queue leaves a deleted key behind.</summary>
    private async Task UseLocksAsync()
    {
        await StepAsync("new-lock-20", LockAsync);
        await StepAsync("churn-a-fifth", async cancel =>
        {
            await WriteAsync(keys / 5, i => Put($"{Locks}{i:x16}", ""), cancel);
            await WriteAsync(keys / 5, i => Delete($"{Locks}{i:x16}"), cancel);
        });
        await StepAsync("used-lock-20", LockAsync);
        await StepAsync("compact-again", CompactAsync);
        await StepAsync("compacted-lock-20", LockAsync);
    }

    private async Task DeleteAsync()
    {
        var lease = await _caller.GrantAsync(seconds: 3_600);
        await WriteAsync(keys / 5, i => Put($"/leased{KeyOf(i)}", "x", lease), CancellationToken.None);
        await StepAsync(Revocation, _ => _caller.RevokeAsync(lease));
        await StepAsync("delete-half", async _ => Expect(keys / 2, await _caller.DeleteAsync(KindOf(0), KindOf(5))));
        await StepAsync(
            "first-key-20", cancel => RepeatAsync(Callers, 20, _ => _caller.RangeAsync(Prefix(All, limit: 1)), cancel));
        await StepAsync("compact-deleted", CompactAsync);
        await StepAsync("defragment", _ => _caller.CallAsync("Maintenance/Defragment", new V3.DefragmentRequest()));
    }

    private Task WriteAsync(int count, Func<int, V3.RequestOp> operation, CancellationToken cancel) => RepeatAsync(
        Callers, count / BatchKeys,
        batch => _caller.CommitAsync(
            new() { Success = { Enumerable.Range(batch * BatchKeys, BatchKeys).Select(operation) } }),
        cancel);

    private Task<V3.TxnResponse> CompareAndPutAsync(int i)
    {
        var key = ScatteredKey(i);
        return _caller.CommitAsync(new()
        {
            Compare = { new V3.Compare { Key = TenantCaller.Bytes(key), Version = 2 } },
            Success = { Put(key, NewValue()) },
            Failure = { Get(Key(key)) },
        });
    }

    private async Task CompactAsync(CancellationToken cancel) =>
        await _caller.CompactAsync(await _caller.RevisionAsync()).WaitAsync(cancel);

    private async Task LockAsync(CancellationToken cancel)
    {
        var lease = await _caller.GrantAsync(EtcdMutex.LeaseSeconds);
        await _caller.RenewAsync(lease);
        var mutex = new EtcdMutex(_caller, Locks, lease);
        for (var i = 0; i < 20; i++)
        {
            cancel.ThrowIfCancellationRequested();
            await mutex.LockAsync(cancel);
            await mutex.UnlockAsync();
        }

        await _caller.RevokeAsync(lease);
    }

    private void StartNode()
    {
        node.Start($"{flags} --quota-backend-bytes {8L << 30} {StoreNode.InitialCluster(node)}");
        node.WaitUntilHealthy();
    }

    private async Task StartAsync(string name)
    {
        var clock = Stopwatch.StartNew();
        StartNode();
        var time = clock.Elapsed.TotalMilliseconds;
        await WaitUntilIdleAsync();
        report(new(name, time, node.Process.CpuTime().TotalMilliseconds, Pause: 0, node.MemoryMebibytes("VmRSS")));
    }

    /// <summary>A step that fails or takes over a minute is reported, and the next one follows.</summary>
    private async Task StepAsync(string name, Func<CancellationToken, Task> work)
    {
        var (before, clock, failure) = (node.Process.CpuTime(), new Stopwatch(), default(string));
        var (pause, isLost) = await Bystander.AccompanyAsync(_bystander, async () =>
        {
            using var limit = new CancellationTokenSource(Limit);
            clock.Start();
            try
            {
                await work(limit.Token);
            }
            catch (Exception e) when (TenantCaller.IsFailure(e))
            {
                failure = e.Message;
            }

            clock.Stop();
            await WaitUntilIdleAsync();
        });
        report(new(
            name, clock.Elapsed.TotalMilliseconds, (node.Process.CpuTime() - before).TotalMilliseconds,
            pause.TotalMilliseconds, node.MemoryMebibytes("VmRSS"), isLost, failure));
    }

    /// <summary>Idle means at most a tenth of a core. Deferred work is thus charged to its cause.</summary>
    private async Task WaitUntilIdleAsync()
    {
        for (var i = 0; i < IdleChecksMax; i++)
        {
            var before = node.Process.CpuTime();
            await Task.Delay(IdleTime);
            if (node.Process.CpuTime() - before <= IdleTime / 10)
            {
                return;
            }
        }
    }
}

using System.Diagnostics;
using Kvorum.Client;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary><c>lists [rounds] [MB]</c>: lists of pod-like objects on both engines and on etcd, by turns.</summary>
internal sealed class ListComparison(StoreNode node) : IDisposable
{
    private const string Prefix = "/registry/pods/";
    private const string Extra = $"{Prefix}team-100";

    private readonly KvorumClient _client =
        new(new KvorumClientOptions { Endpoints = [new(node.Url)], Timeout = TimeSpan.FromMinutes(1) });

    private int _keys;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (rounds, megabytes) = (arguments.Count(0, 3), arguments.Count(1, 1_000));
        using var workspace = new Workspace("lists");
        using ListComparison rocks = Start(Programs.Published, "--engine rocksdb"),
            memory = Start(Programs.Published, ""), etcd = Start(Programs.Etcd, "");
        ListComparison[] stores = [rocks, memory, etcd];
        var rows = new List<string>();
        foreach (var size in (int[])[megabytes / 10, megabytes])
        {
            await Task.WhenAll(stores.Select(store => store.FillAsync(size * 1_000_000L)));
            await Task.Delay(TimeSpan.FromSeconds(15)); // For merges and snapshots to end.
            await CompareAsync($"{size:N0} MB, pages of 500", store => store.ListPagesAsync());
            await CompareAsync($"{size:N0} MB, one response", store => store.ListWholeAsync());
            await CompareAsync($"{size:N0} MB, 1,000 first pages of 10 keys", store => store.ListFirstPagesAsync());
        }

        var table = "| List | RocksDB | Memory engine | etcd | CPU, RocksDB to etcd |\n|---|---|---|---|--:|\n"
            + string.Join('\n', rows);
        Console.WriteLine(table);
        return 0;

        ListComparison Start(string program, string flags)
        {
            var started = workspace.CreateNodes(program, 1)[0];
            started.Start($"{flags} --quota-backend-bytes 8000000000 {StoreNode.InitialCluster(started)}");
            started.WaitUntilHealthy();
            return new ListComparison(started);
        }

        async Task CompareAsync(string name, Func<ListComparison, Task> list)
        {
            var costs = stores.Select(_ => new List<(double Time, double Cpu, double Memory)>()).ToArray();
            for (var turn = 0; turn < rounds * stores.Length; turn++)
            {
                var side = (turn + (turn / stores.Length)) % stores.Length;
                costs[side].Add(await stores[side].MeasureAsync(list));
            }

            var cpu = costs.Select(side => side.Select(cost => cost.Cpu).Median()).ToArray();
            var cells = costs.Select((side, i) => $"{side.Select(cost => cost.Time).Median():N2} s, "
                + $"{cpu[i]:N2} s CPU, +{side.Max(cost => cost.Memory):N0} MiB");
            rows.Add($"| {name} | {string.Join(" | ", cells)} | {cpu[0] / cpu[^1]:N2} |");
        }
    }

    public void Dispose() => _client.Dispose();

    private async Task<(double Time, double Cpu, double Memory)> MeasureAsync(Func<ListComparison, Task> list)
    {
        await File.WriteAllTextAsync($"/proc/{node.Process.Id}/clear_refs", "5"); // Resets the peak.
        var (resident, cpu, clock) = (node.MemoryMebibytes("VmRSS"), node.Process.CpuTime(), Stopwatch.StartNew());
        await list(this);
        return (
            clock.Elapsed.TotalSeconds, (node.Process.CpuTime() - cpu).TotalSeconds,
            Math.Max(0, node.MemoryMebibytes("VmHWM") - resident));
    }

    private async Task FillAsync(long bytes)
    {
        var keys = (int)(bytes / Pods.BytesMean);
        foreach (var batch in Enumerable.Range(_keys, keys - _keys).Chunk(50))
        {
            await _client.CommitAsync(
                new Transaction().Then([.. batch.Select(key => Step.Put(Pods.Key(key), Pods.Value(key, 0)))]));
        }

        _keys = keys;
    }

    /// <summary>As Kubernetes does: at one revision, which a write has made an old one, and with counts.</summary>
    private async Task ListPagesAsync()
    {
        var options = new ListOptions { Limit = 500, AtRevision = await _client.PutAsync("other", "") - 1 };
        var range = KeyRange.Prefix(Prefix);
        for (var left = _keys; left > 0;)
        {
            var page = await _client.ListAsync(range, options);
            left -= page.Count == left ? page.Items.Count : throw new IOException($"Counted {page.Count} of {left}.");
            range = range with { From = (byte[])[.. page.Items[^1].Key.Span, 0] };
        }
    }

    private Task<string> ListWholeAsync() => Task.Run(() => Programs.Run("sh", $"""
        -c "etcdctl --endpoints {node.Url} --command-timeout 5m get --prefix {Prefix} -w protobuf >/dev/null"
        """));

    /// <summary>Each follows a write that changes the count.</summary>
    private async Task ListFirstPagesAsync()
    {
        for (var i = 0; i < 1_000; i++)
        {
            await (i % 2 == 0 ? _client.PutAsync(Extra, "") : (Task)_client.DeleteAsync(Extra));
            await _client.ListAsync(KeyRange.Prefix(Prefix), new ListOptions { Limit = 10, IsKeysOnly = true });
        }
    }
}

using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>summary [rounds]</c>: prints the first table of the benchmarks page, with the spread of each figure.
/// </summary>
/// <remarks>Each round has new nodes, and only one store runs at a time.</remarks>
internal static class SummaryScenario
{
    private const int Callers = 1_000;
    private const int Connections = 10;
    private const int WarmUpPuts = 9_000;
    private const int SinglePuts = 1_000;
    private const int Calls = 30_000;
    private const int FailuresPerRound = 3;
    private const int UsedKeys = 50_000;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var rounds = arguments.Count(0, 3);
        var conditions = EtcdComparison.Conditions(rounds);
        var table = new ComparisonTable();
        string[] programs = [Programs.Etcd, Programs.Published];
        foreach (var program in Enumerable.Range(0, rounds).SelectMany(round => Turns.Order(programs, round)))
        {
            await MeasureRequestsAsync(program, Report);
            await MeasureFailoversAsync(program, Report);
            await MeasureUsedStoreAsync(program, Report);

            void Report(string row, double value) =>
                table.Add(row, "", program == Programs.Etcd ? program : "Kvorum", value);
        }

        Console.WriteLine($"{conditions}\n\n{table.ToStringWithSpread()}");
        return 0;
    }

    private static async Task MeasureRequestsAsync(string program, Action<string, double> report)
    {
        using var workspace = new Workspace("summary");
        var nodes = workspace.StartCluster(program, 3);
        Array.ForEach(nodes, node => node.WaitUntilHealthy());
        var leader = nodes[Http.IndexOfLeader(nodes.Select(node => node.Url))];
        var value = StoreCaller.NewValue();

        await LoadAsync(leader, Callers, WarmUpPuts, (caller, i) => caller.PutAsync($"w{i:D7}", value));
        var single = await LoadAsync(leader, 1, SinglePuts, (caller, i) => caller.PutAsync($"s{i:D7}", value));
        var puts = await LoadAsync(leader, Callers, Calls, (caller, i) => caller.PutAsync($"k{i:D7}", value));
        var reads = await LoadAsync(
            leader, Callers, Calls, (caller, i) => caller.RangeAsync(StoreCaller.Key($"k{i:D7}")));

        report("puts, 1 caller: median latency, ms", single.Milliseconds.Median());
        report($"puts, {Callers:N0} callers: per second", puts.Rate);
        report($"puts, {Callers:N0} callers: 99th percentile, ms", puts.Milliseconds.Percentile(99));
        report($"reads, {Callers:N0} callers: per second", reads.Rate);
        report(
            $"peak memory of the largest node, {WarmUpPuts + SinglePuts + Calls:N0} keys, MiB",
            nodes.Max(node => node.MemoryMebibytes("VmHWM")));
    }

    private static async Task MeasureFailoversAsync(string program, Action<string, double> report)
    {
        using var workspace = new Workspace("summary");
        var nodes = workspace.StartCluster(program, 3);
        for (var i = 0; i < FailuresPerRound; i++)
        {
            report("failover, killed leader, ms", await Failover.KillLeaderAsync(nodes));
            report("failover, frozen leader, ms", await Failover.FreezeLeaderAsync(nodes));
        }
    }

    private static async Task MeasureUsedStoreAsync(string program, Action<string, double> report)
    {
        using var workspace = new Workspace("summary");
        var flags = program == Programs.Etcd ? "" : "--engine rocksdb";
        List<StepCost> costs = [];
        using var life = new StoreLife(workspace.CreateNodes(program, 1)[0], flags, UsedKeys, costs.Add);
        await life.RunReplayAndRevocationAsync();
        if (costs.Find(cost => cost.Failure is not null) is { } failed)
        {
            throw new IOException($"{program}: {failed}");
        }

        report($"RocksDB: overwriting {UsedKeys:N0} keys, CPU, ms", Cpu("overwrite"));
        report($"RocksDB: replaying {UsedKeys:N0} events, CPU, ms", Cpu("replay-history"));
        report($"RocksDB: revoking a lease with {UsedKeys / 5:N0} keys, CPU, ms", Cpu("revoke-a-fifth"));

        double Cpu(string step) => costs.Single(cost => cost.Step == step).Cpu;
    }

    /// <returns>The calls per second, and the latency of each call.</returns>
    private static async Task<(double Rate, double[] Milliseconds)> LoadAsync(
        StoreNode node, int callers, int calls, Func<StoreCaller, int, Task> call)
    {
        var connections = Enumerable.Range(0, Math.Min(callers, Connections))
            .Select(_ => new StoreCaller(node.Url)).ToArray();
        var milliseconds = new double[calls];
        var clock = Stopwatch.StartNew();
        await Parallel.ForAsync(0, calls, new ParallelOptions { MaxDegreeOfParallelism = callers }, async (i, _) =>
        {
            var start = Stopwatch.GetTimestamp();
            await call(connections[i % connections.Length], i);
            milliseconds[i] = Stopwatch.GetElapsedTime(start).TotalMilliseconds;
        });
        clock.Stop();
        Array.ForEach(connections, connection => connection.Dispose());
        return (calls / clock.Elapsed.TotalSeconds, milliseconds);
    }
}

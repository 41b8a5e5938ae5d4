namespace Kvorum.Benchmarks;

/// <summary>
/// <c>summary [rounds]</c>: prints the first table of the benchmarks page, with the spread of each figure.
/// </summary>
/// <remarks>Each round has new nodes, and only one store runs at a time.</remarks>
internal static class SummaryScenario
{
    private const int Callers = 1_000;
    private const int Keys = 100_000;
    private const int FailuresPerRound = 3;
    private const int UsedKeys = 50_000;
    private const int LeasedKeys = 100_000;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var rounds = arguments.Count(0, 3);
        var conditions = EtcdComparison.Conditions(rounds);
        var table = new ComparisonTable();
        string[] programs = [Programs.Etcd, Programs.Published];
        foreach (var program in Enumerable.Range(0, rounds).SelectMany(round => Turns.Order(programs, round)))
        {
            MeasureRequests(program, Report);
            await MeasureFailoversAsync(program, Report);
            await MeasureUsedStoreAsync(program, Report);

            void Report(string row, double value) =>
                table.Add(row, "", program == Programs.Etcd ? program : "Kvorum", value);
        }

        Console.WriteLine($"{conditions}\n\n{table.ToStringWithSpread()}");
        return 0;
    }

    private static void MeasureRequests(string program, Action<string, double> report)
    {
        using var workspace = new Workspace("summary");
        var nodes = workspace.StartCluster(program, 3);
        Array.ForEach(nodes, node => node.WaitUntilHealthy());
        var leader = nodes[Http.IndexOfLeader(nodes.Select(node => node.Url))];

        // The memory is read after a fixed number of puts, because a faster store would otherwise hold more history.
        leader.Bench($"--op fill --keys {Keys} --clients {Callers}");
        var puts = leader.Bench($"--op put --keys {Keys} --clients {Callers} --total {Keys}");
        var memory = nodes.Max(node => node.MemoryMebibytes("VmHWM"));
        var single = leader.Bench($"--op put --keys {Keys} --clients 1 --seconds 2");
        var reads = leader.Bench($"--op range --keys {Keys} --clients {Callers} --seconds 3 --filled");

        report("puts, 1 caller: median latency, ms", single.Median / 1000);
        report($"puts, {Callers:N0} callers: per second", puts.Rate);
        report($"puts, {Callers:N0} callers: 99th percentile, ms", puts.Percentile99 / 1000);
        report($"reads, {Callers:N0} callers: per second", reads.Rate);
        report($"peak memory of the largest node after {2 * Keys:N0} puts, MiB", memory);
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
        await life.RunReplayAndRevocationAsync(LeasedKeys);
        if (costs.Find(cost => cost.Failure is not null) is { } failed)
        {
            throw new IOException($"{program}: {failed}");
        }

        report($"RocksDB: replaying {UsedKeys:N0} events, CPU, ms", Cpu("replay-history"));
        report($"RocksDB: revoking a lease with {LeasedKeys:N0} keys, CPU, ms", Cpu("revoke"));

        double Cpu(string step) => costs.Single(cost => cost.Step == step).Cpu;
    }
}

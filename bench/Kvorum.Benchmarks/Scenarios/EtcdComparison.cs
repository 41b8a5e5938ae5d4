using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary><c>compare-etcd [rounds] [tables]</c>: measures the published tables, and rewrites them.</summary>
/// <remarks>Each is written as soon as it is measured, so an interrupted run keeps what it has finished.</remarks>
internal sealed class EtcdComparison(int rounds)
{
    private const string ChartPath = "docs/images/latency.svg";
    private const int FreezesPerRound = 10;

    private readonly ResultsPage _manual = new();
    private readonly ResultsPage _readme = new("README.md");
    private readonly ResultsPage _guide = new("bench/README.md");
    private readonly string _conditions = Conditions(rounds);

    /// <summary>Leaves out the time in a development version, which its commit implies.</summary>
    private static string Version =>
        $"Kvorum {Regex.Replace(Programs.Run(Programs.Published, "version").Trim(), @"\.\d{14}\.g(\w+)", " ($1)")}";

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var rounds = arguments.Count(0, 3);
        var tables = new Dictionary<string, Func<EtcdComparison, Task>>
        {
            ["cluster"] = run => run.MeasureClusterAsync(),
            ["failover"] = run => run.MeasureFailoverAsync(),
            ["used-store"] = run => run.MeasureUsedStoreAsync(),
            ["silent-node"] = run => run.MeasureSilentNodeAsync(),
            ["idle"] = run => run.MeasureIdleNodeAsync(),
            ["large-values"] = run => run.MeasurePodsAsync("large-values", new("large", [6_000, 60_000])),
            ["small-values"] = run => run.MeasurePodsAsync("small-values", new("small", [100_000, 1_000_000])),
            ["tls-cluster"] = run => run.MeasurePodsAsync(
                "tls-cluster", new("large", [6_000, 60_000], IsCluster: true)),
            ["transfer"] = run => run.MeasureTransferAsync(),
        };
        var names = arguments.Names(1, tables.Keys);
        if (names.Contains("cluster"))
        {
            Store.RequireGenerator();
        }

        var comparison = new EtcdComparison(rounds);
        foreach (var name in names)
        {
            await tables[name](comparison);
            comparison._readme.Replace("headlines", HeadlineTable.From(comparison._manual));
        }

        return 0;
    }

    /// <summary>Names the versions and the rounds. Also fails at once if a program is missing.</summary>
    public static string Conditions(int rounds)
    {
        Programs.Run("etcdctl", "version");
        var etcd = Regex.Match(Programs.Run(Programs.Etcd, "--version"), @"Version: (\S+)").Groups[1].Value;
        return $"{Version} and etcd {etcd}, {rounds} {(rounds == 1 ? "round" : "rounds")}.";
    }

    private async Task MeasureClusterAsync()
    {
        var chart = new LatencyChart();
        var table = SmallRequests.MeasureCluster(rounds, chart);
        Write("cluster", table.ToStringWithSpread(), _manual);
        await File.WriteAllTextAsync(ChartPath, $"{chart}");
    }

    private async Task MeasureFailoverAsync() => Write("failover", await Failover.CompareAsync(rounds), _manual);

    private async Task MeasureUsedStoreAsync()
    {
        var (headlines, others) = await UsedStoreScenario.MeasureAsync(rounds);
        Write("replays", headlines, _guide);
        Write("used-store", others, _guide);
    }

    private async Task MeasureSilentNodeAsync()
    {
        var freezes = rounds * FreezesPerRound;
        var table = await SilentNodeScenario.MeasureAsync(freezes);
        Console.WriteLine($"silent-node\n\n{table}\n");
        _guide.Replace("silent-node", $"{table}\n\n{Version}, {freezes} rounds.\n{ResultsPage.Machine}");
    }

    private async Task MeasureIdleNodeAsync() =>
        Write("idle", await SmallRequests.MeasureIdleNodeAsync(rounds), _manual);

    private async Task MeasurePodsAsync(string name, PodLoad load) =>
        Write(name, await PodsScenario.MeasureAsync(UsedStoreScenario.Stores, rounds, load), _guide);

    private async Task MeasureTransferAsync()
    {
        string[] senders = [Programs.Etcd, "rocksdb"];
        var large = await TransferScenario.MeasureAsync(senders, rounds, "large", 20_000, 200_000);
        var small = await TransferScenario.MeasureAsync(senders, rounds, "small", 2_000_000);
        Write("transfer", $"{large}\n\n{small}", _guide);
    }

    private void Write(string name, string table, ResultsPage page)
    {
        Console.WriteLine($"{name}\n\n{table}\n");
        page.Replace(name, $"{table}\n\n{_conditions}\n{ResultsPage.Machine}");
    }
}

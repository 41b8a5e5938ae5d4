using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>compare-etcd [rounds] [tables]</c>: the tables of the benchmarks page that compare one build with etcd.
/// </summary>
/// <remarks>Only a run of all tables rewrites the page, so that its figures have one build and one method.</remarks>
internal static class EtcdComparison
{
    private const string ChartPath = "docs/images/latency.svg";

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (rounds, chart) = (arguments.Count(0, 3), new LatencyChart());
        var stores = UsedStoreScenario.Stores;
        string[] senders = [Programs.Etcd, "rocksdb"];
        var tables = new Dictionary<string, Func<Task<string>>>
        {
            ["cluster"] = () => Task.FromResult(SmallRequests.MeasureCluster(rounds, chart)),
            ["idle"] = () => Task.FromResult(SmallRequests.MeasureIdleNode(rounds)),
            ["large-values"] = () => PodsScenario.MeasureAsync(stores, rounds, new("large", [6_000, 60_000])),
            ["small-values"] = () => PodsScenario.MeasureAsync(stores, rounds, new("small", [100_000, 1_000_000])),
            ["tls-cluster"] = () => PodsScenario.MeasureAsync(
                stores, rounds, new("large", [6_000, 60_000], IsCluster: true)),
            ["transfer"] = async () => await TransferScenario.MeasureAsync(senders, rounds, "large", 20_000, 200_000)
                + $"\n\n{await TransferScenario.MeasureAsync(senders, rounds, "small", 2_000_000)}",
            ["used-store"] = () => UsedStoreScenario.MeasureAsync(rounds, 50_000, 500_000),
        };
        var names = arguments.Names(1, tables.Keys);
        if (names.Contains("cluster"))
        {
            Programs.Run("benchmark", "--help"); // Fails at once if it is missing.
        }

        var page = tables.Keys.Except(names).Any() ? null : new ResultsPage();
        List<(string Name, string Text)> results = [("conditions", Conditions(rounds))];
        foreach (var name in names)
        {
            results.Add((name, await tables[name]()));
            Console.WriteLine($"{name}\n\n{results[^1].Text}\n");
        }

        if (page is not null)
        {
            var catalogue = new ResultsPage("bench/README.md");
            foreach (var (name, text) in results)
            {
                var target = name == "used-store" ? catalogue : page;
                target.Replace(name, text);
            }

            await File.WriteAllTextAsync(ChartPath, $"{chart}");
        }

        return 0;
    }

    /// <summary>Also fails at once if a program is missing.</summary>
    public static string Conditions(int rounds)
    {
        Programs.Run("etcdctl", "version");
        var etcd = Regex.Match(Programs.Run(Programs.Etcd, "--version"), @"Version: (\S+)").Groups[1].Value;
        return $"Kvorum {Programs.Run(Programs.Published, "version").Trim()} and etcd {etcd}, medians of {rounds} "
            + $"rounds.\n{ResultsPage.Machine}";
    }
}

namespace Kvorum.Benchmarks;

/// <summary><c>quota-rates [rounds] [seconds per measurement]</c>: what quotas cost puts and reads.</summary>
/// <remarks>
/// Each round starts new nodes: one of the program in KVORUM_BASELINE if that is set, one without quotas, and one with
/// 1,000. Their load generators take turns of 100 ms, which cancels out drift.
/// Exits with 1 if a median rate is below 97 % of the first node's without quotas, or below 93 % with them.
/// </remarks>
internal static class QuotaRatesScenario
{
    private const int Quotas = 1_000;

    private static readonly string[] Methods = ["Put", "Range"];

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var baseline = Environment.GetEnvironmentVariable("KVORUM_BASELINE");
        Side[] sides =
        [
            .. string.IsNullOrEmpty(baseline) ? (Side[])[]
                : File.Exists(baseline) ? [new("baseline", Path.GetFullPath(baseline), HasQuotas: false)]
                : throw new UsageException($"KVORUM_BASELINE: expected the path of a program, found '{baseline}'."),
            new("no quotas", Programs.Built, HasQuotas: false), new("1,000 quotas", Programs.Built, HasQuotas: true),
        ];
        List<(double Rate, double Cpu)[][]> rounds = [];
        while (rounds.Count < arguments.Count(0, 6))
        {
            rounds.Add(await RoundAsync(sides, arguments.Seconds(1, 13)));
        }

        Console.WriteLine("| call | node | calls/s | µs of CPU per call | median ratio of rates | ratio by round |");
        Console.WriteLine("| --- | --- | ---: | ---: | ---: | --- |");
        var isKept = true;
        foreach (var (call, method) in Methods.Index())
        {
            foreach (var (index, side) in sides.Index())
            {
                var own = rounds.ConvertAll(round => round[call][index]);
                var ratios = rounds.ConvertAll(round => round[call][index].Rate / round[call][0].Rate);
                Console.WriteLine($"| {method} | {side.Name} | {own.Select(one => one.Rate).Median():N0} "
                    + $"| {own.Select(one => one.Cpu).Median():F1} | {ratios.Median():F3} "
                    + $"| {string.Join(' ', ratios.Select(ratio => $"{ratio:F2}"))} |");
                isKept &= ratios.Median() >= (side.HasQuotas ? 0.93 : 0.97);
            }
        }

        return isKept ? 0 : 1;
    }

    /// <returns>By method, then by side.</returns>
    private static async Task<(double Rate, double Cpu)[][]> RoundAsync(Side[] sides, TimeSpan time)
    {
        using var workspace = new Workspace("quota-rates");
        var nodes = Array.ConvertAll(sides, side => StartNode(workspace, side));
        List<(double Rate, double Cpu)[]> results = [];
        foreach (var method in Methods)
        {
            var loads = Array.ConvertAll(nodes, node => workspace.Start(
                Programs.Built,
                $"bench {LoadOf(node)} --op {(method is "Put" ? "put" : "range")} --filled --seconds 3600"));
            foreach (var node in nodes)
            {
                var before = Count(node, method).Calls;
                Http.Poll(() => Count(node, method).Calls > before + 1_000 ? node : null, intervalMilliseconds: 100);
            }

            await Turns.MeasureAsync(loads, time / 8, side => Count(nodes[side], method)); // Warm-up.
            results.Add(await Turns.MeasureAsync(loads, time, side => Count(nodes[side], method)));
            Array.ForEach(loads, load => load.Kill());
        }

        return [.. results];
    }

    private static string LoadOf(StoreNode node) =>
        $"--endpoints {node.Url} --clients 256 --keys {10 * Quotas} --output json --user app:{TenantSetup.Password}";

    /// <summary>Each prefix holds ten of the keys. No limit is reached, but each is checked.</summary>
    private static StoreNode StartNode(Workspace workspace, Side side)
    {
        var node = workspace.StartCluster(side.Program, 1, "--bcrypt-cost 4")[0];
        node.WaitUntilHealthy();
        node.AddUser("app", "bench-");
        if (side.HasQuotas)
        {
            node.SetQuota("users?user=app", """{"requests_per_second":100000000}""");
            Parallel.For(0, Quotas, i =>
                node.SetQuota($"prefixes?prefix=bench-{i:D9}", """{"bytes":1000000,"keys":1000}"""));
        }

        node.EnableAuth();
        LoadReport.Parse(Programs.Run(Programs.Built, $"bench {LoadOf(node)} --op fill"));
        return node;
    }

    /// <summary>Only calls that succeeded count.</summary>
    private static (long Calls, TimeSpan Cpu) Count(StoreNode node, string method) => (
        Http.Get($"{node.Url}/metrics").Split('\n')
            .Where(line => line.StartsWith("grpc_server_handled_total{", StringComparison.Ordinal)
                && line.Contains("grpc_code=\"OK\"", StringComparison.Ordinal)
                && line.Contains($"grpc_method=\"{method}\"", StringComparison.Ordinal))
            .Sum(line => (long)double.Parse(line.Split(' ')[^1], null)),
        node.Process.CpuTime());

    private sealed record Side(string Name, string Program, bool HasQuotas);
}

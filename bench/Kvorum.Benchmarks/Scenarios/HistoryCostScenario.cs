using System.Collections.Concurrent;
using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>history-cost BASELINE [rounds] [seconds]</c>: what a limit on history and regular compactions add to a put. One
/// node of each kind runs throughout a round, and they get the load by turns of 100 ms.
/// </summary>
internal static class HistoryCostScenario
{
    private const int Writers = 8;
    private const int Keys = 250;

    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan CompactionInterval = TimeSpan.FromSeconds(15);
    private static readonly string Value = new('v', 4_096);

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var baseline = arguments.Program(0);
        Side[] sides =
        [
            new("baseline", baseline, ""), new("no limit", Programs.Published, ""),
            new("limit of 64 MiB", Programs.Published, "--history-bytes 64MiB"),
            new("baseline, compacted", baseline, "", IsCompacted: true),
            new("no limit, compacted", Programs.Published, "", IsCompacted: true),
        ];
        List<(Side Side, double Cpu, double P99)> results = [];
        for (var round = 0; round < arguments.Count(1, 5); round++)
        {
            results.AddRange(await MeasureAsync(sides, arguments.Seconds(2, 60)));
        }

        Console.WriteLine("| Node | CPU time per put, µs | 99th percentile, ms |\n|---|--:|--:|");
        foreach (var side in results.GroupBy(result => result.Side))
        {
            Console.WriteLine($"| {side.Key.Name} | {side.Select(result => result.Cpu).Median():N1} "
                + $"| {side.Select(result => result.P99).Median():N2} |");
        }

        return 0;
    }

    private static async Task<(Side Side, double Cpu, double P99)[]> MeasureAsync(Side[] sides, TimeSpan time)
    {
        using var workspace = new Workspace("history-cost");
        var runs = Array.ConvertAll(
            sides, side => new Run(side, workspace.StartCluster(side.Program, 1, side.Flags)[0]));
        Array.ForEach(runs, run => run.Node.WaitUntilHealthy());
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < time;)
        {
            Random.Shared.Shuffle(runs);
            foreach (var run in runs)
            {
                await run.TakeTurnAsync(clock.Elapsed);
            }
        }

        Array.ForEach(runs, run => run.Dispose());
        return [.. runs.OrderBy(run => Array.IndexOf(sides, run.Side)).Select(run => run.Result)];
    }

    private sealed record Side(string Name, string Program, string Flags, bool IsCompacted = false);

    private sealed class Run : IDisposable
    {
        private readonly ConcurrentQueue<double> _latencies = new();
        private readonly StoreCaller _caller;
        private (TimeSpan At, long Revision) _compaction = (TimeSpan.Zero, 1);

        public Run(Side side, StoreNode node)
        {
            (Side, Node) = (side, node);
            _caller = new StoreCaller(node.Url, latency => _latencies.Enqueue(latency.TotalMilliseconds));
        }

        public Side Side { get; }

        public StoreNode Node { get; }

        public (Side, double, double) Result =>
            (Side, Node.Process.CpuTime().TotalMicroseconds / _latencies.Count, _latencies.Percentile(99));

        public async Task TakeTurnAsync(TimeSpan now)
        {
            if (Side.IsCompacted && now - _compaction.At >= CompactionInterval)
            {
                await _caller.CompactAsync(_compaction.Revision); // As Kubernetes does, up to the time before.
                _compaction = (now, await _caller.RevisionAsync());
            }

            var clock = Stopwatch.StartNew();
            await Task.WhenAll(Enumerable.Range(0, Writers).Select(async _ =>
            {
                while (clock.Elapsed < Turn)
                {
                    await _caller.PutAsync($"k{Random.Shared.Next(Keys)}", Value);
                }
            }));
        }

        public void Dispose() => _caller.Dispose();
    }
}

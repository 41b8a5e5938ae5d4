namespace Kvorum.Benchmarks;

/// <summary>Kvorum beside etcd with default settings, under etcd's load generator. Each round has new nodes.</summary>
internal static class SmallRequests
{
    private const string Put = "put --key-size 8 --val-size 256 --key-space-size 100000 --sequential-keys";
    private const string LargePut = "put --key-size 8 --val-size 8192 --key-space-size 100000 --sequential-keys";
    private const string Read = "range a";
    private const string Many = "--clients 1000 --conns 100";
    private const string Watch = "--conns 10 --clients 10 watch --streams 10 --watch-per-stream 100 "
        + "--watched-key-total 1 --put-total 1000 --put-rate 100000";

    private const string ManyPuts = "puts, 1,000 callers";
    private const string ManyReads = "reads, 1,000 callers";
    private const string ResidentRow = "400,000 puts: peak resident memory, MiB";
    private const string AnonymousRow = "400,000 puts: peak anonymous memory, MiB";

    private static readonly Measure Rate = new("per second", result => result.Rate);
    private static readonly Measure Median = new("median latency, ms", result => result.Median / 1000);
    private static readonly Measure P99 = new("99th percentile, ms", result => result.P99 / 1000);
    private static readonly Measure Cpu = new("CPU, µs", result => result.Cpu);

    public static ComparisonTable MeasureCluster(int rounds, LatencyChart chart)
    {
        var table = new ComparisonTable();
        for (var round = 0; round < rounds; round++)
        {
            using Store etcd = new(Programs.Etcd, nodes: 3), kvorum = new(Programs.Published, nodes: 3);
            var both = Turns.Order([etcd, kvorum], round);
            Compare("reads before any put, 1,000 callers", ReadWithMany, Rate, Cpu); // etcd is faster then.
            foreach (var store in both)
            {
                var anonymous = store.PeakAnonymousMebibytes(() => store.Load($"{Put} {Many}", 400_000));
                table.Add(ResidentRow, "", store.Name, store.MemoryMebibytes("VmHWM"));
                table.Add(AnonymousRow, "", store.Name, anonymous);
            }

            Compare("puts, 1 caller", store => PutAndPlot(store, callers: 1, calls: 2_000), Median, P99, Cpu);
            Compare(ManyPuts, store => PutAndPlot(store, callers: 1_000, calls: 40_000), Rate, P99, Cpu);
            Compare("reads, 1 caller", store => store.Load(Read, 3_000), Median);
            Compare(ManyReads, ReadWithMany, Rate, Cpu);
            Compare("events to 1,000 watchers", store => store.Measure(Watch, calls: 1_000_000), Rate, Cpu);
            foreach (var callers in (int[])[4, 16, 64, 256])
            {
                Array.ForEach(both, store => PutAndPlot(store, callers, Math.Min(1_000 * callers, 15_000)));
            }

            // Large values come last, because their snapshots would be charged to the next load.
            Compare("puts of 8 KiB, 1,000 callers", store => store.Load($"{LargePut} {Many}", 15_000), Cpu);

            void Compare(string load, Func<Store, Result> run, params Measure[] measures)
            {
                foreach (var store in both)
                {
                    var result = run(store);
                    Array.ForEach(measures, one => table.Add(one.RowOf(load), "", store.Name, one.Of(result)));
                }
            }
        }

        return table;

        Result PutAndPlot(Store store, int callers, int calls)
        {
            var result = store.Load($"{Put} --clients {callers} --conns {Math.Min(callers, 100)}", calls);
            chart.Add(store.Name, callers, result);
            return result;
        }
    }

    public static async Task<string> MeasureIdleNodeAsync(int rounds)
    {
        const int Seconds = 10;
        var table = new ComparisonTable();
        for (var round = 0; round < rounds; round++)
        {
            using Store etcd = new(Programs.Etcd, nodes: 1), kvorum = new(Programs.Published, nodes: 1);
            var both = Turns.Order([etcd, kvorum], round);
            Compare("time to the first write, ms", store => store.Restart());
            await Task.Delay(TimeSpan.FromSeconds(3));
            var before = both.ToDictionary(store => store, store => store.ThreadMicros());
            await Task.Delay(TimeSpan.FromSeconds(Seconds));
            Compare("idle CPU, µs per second", store => (store.ThreadMicros() - before[store]) / Seconds);
            Compare("idle memory, MiB", store => store.MemoryMebibytes("VmRSS"));
            Compare("its anonymous part, MiB", store => store.MemoryMebibytes("RssAnon"));
            Compare("disk space, MiB", store => store.DiskMebibytes);

            void Compare(string row, Func<Store, double> measure) =>
                Array.ForEach(both, store => table.Add(row, "", store.Name, measure(store)));
        }

        return table.ToString();
    }

    private static Result ReadWithMany(Store store) => store.Load($"{Read} {Many}", 40_000, atLeader: false);

    private sealed record Measure(string Name, Func<Result, double> Of)
    {
        public string RowOf(string load) => $"{load}: {Name}";
    }
}

using System.Diagnostics;
using System.Text;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>compare-etcd [rounds] [page] [cluster] [chart] [node]</c>: Kvorum beside etcd, by turns, under etcd's own load
/// generator. The medians replace the marked tables of the page.
/// </summary>
/// <remarks>Both stores run on loopback with their defaults, and sync before they acknowledge.</remarks>
internal sealed class EtcdComparison(int rounds, ResultsPage page, string[] parts)
{
    private const string Put = "put --key-size 8 --val-size 256 --key-space-size 100000 --sequential-keys";
    private const string LargePut = "put --key-size 8 --val-size 8192 --key-space-size 100000 --sequential-keys";
    private const string Read = "range a";
    private const string Watch = "--conns 10 --clients 10 watch --streams 10 --watch-per-stream 100 "
        + "--watched-key-total 1 --put-total 1000 --put-rate 100000";

    public static int Run(Arguments arguments)
    {
        var page = new ResultsPage(arguments.Text(1, ResultsPage.DefaultPath));
        var parts = arguments.Values is [_, _, _, ..] ? arguments.Values[2..] : ["cluster", "chart", "node"];
        new EtcdComparison(arguments.Count(0, 5), page, parts).Measure();
        return 0;
    }

    private void Measure()
    {
        if (parts.Any(part => part != "node"))
        {
            using Store kvorum = new(Programs.Published, nodes: 3), etcd = new(Programs.Etcd, nodes: 3);
            Store[] both = [kvorum, etcd];
            var firstReads = ByTurns(both, ManyReads); // etcd reads faster before a burst of writes than after it.
            Array.ForEach(both, store => store.Load($"{Put} --clients 1000 --conns 100", 400_000));
            Report("cluster", () => Cluster(both, firstReads));
            Report("chart", () => Chart(both));
        }

        Report("node", OneNode);
    }

    private void Report(string part, Func<string> measure)
    {
        if (parts.Contains(part))
        {
            var table = measure();
            Console.WriteLine(table);
            page.Replace(part, table);
        }
    }

    /// <summary>Who goes first alternates, so that neither always finds what the other left in the caches.</summary>
    private List<T>[] ByTurns<T>(Store[] both, Func<Store, T> measure)
    {
        List<T>[] results = [[], []];
        for (var turn = 0; turn < 2 * rounds; turn++)
        {
            var side = (turn + (turn / 2)) % 2;
            results[side].Add(measure(both[side]));
        }

        return results;
    }

    private static Result ManyReads(Store store) =>
        store.Load($"{Read} --clients 1000 --conns 100", 40_000, atLeader: false);

    private string Cluster(Store[] both, List<Result>[] firstReads)
    {
        var peak = both.Select(store => new List<double> { store.MemoryMebibytes("VmHWM") }).ToArray();
        var put = ByTurns(both, store => store.Load(Put, 2_000));
        var puts100 = ByTurns(both, store => store.Load($"{Put} --clients 100 --conns 100", 15_000, atLeader: false));
        var puts1000 = ByTurns(both, store => store.Load($"{Put} --clients 1000 --conns 100", 40_000));
        var largePuts = ByTurns(both, store => store.Load($"{LargePut} --clients 1000 --conns 100", 15_000));
        var read = ByTurns(both, store => store.Load(Read, 3_000));
        var reads = ByTurns(both, ManyReads);
        var events = ByTurns(both, store => store.Measure(Watch, calls: 1_000_000));
        return Table(
            Row("put, 1 caller: median latency (µs)", put, result => result.Median),
            Row("put, 1 caller: server CPU (µs)", put, result => result.Cpu),
            Row("put, 100 callers on 100 connections: per second", puts100, result => result.Rate),
            Row("put, 1,000 callers at the leader: per second", puts1000, result => result.Rate),
            Row("put, 1,000 callers at the leader: server CPU (µs)", puts1000, result => result.Cpu),
            Row("put of 8 KiB, 1,000 callers at the leader: server CPU (µs)", largePuts, result => result.Cpu),
            Row("linearizable read, 1 caller: median latency (µs)", read, result => result.Median),
            Row("linearizable read, 1,000 callers, before any puts: per second", firstReads, result => result.Rate),
            Row("linearizable read, 1,000 callers: per second", reads, result => result.Rate),
            Row("linearizable read, 1,000 callers: server CPU (µs)", reads, result => result.Cpu),
            Row("linearizable read, 1,000 callers: generator CPU (µs)", reads, result => result.ClientCpu),
            Row("1,000 watchers of one key: events per second", events, result => result.Rate),
            Row("1,000 watchers of one key: server CPU per event (ns)", events, result => result.Cpu * 1000),
            Row("peak memory of the largest node (MiB)", peak, mebibytes => mebibytes));
    }

    private string Chart(Store[] both)
    {
        int[] callers = [1, 4, 16, 64, 256, 1000];
        var points = callers.Select(count => ByTurns(both, store => store.Load(
            $"{Put} --clients {count} --conns {Math.Min(count, 100)}", Math.Min(1_000 * count, 15_000)))).ToArray();
        var fastest = points.Max(point => point.Max(side => Median(side, result => result.Rate)));
        var rateMax = Math.Ceiling(fastest / 5e3) * 5e3;
        var svg = new StringBuilder("""
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 380" font-family="sans-serif" font-size="13">
        <rect width="720" height="380" fill="#fff"/><text x="330" y="372">puts per second</text>
        <text x="70" y="18">Put latency: median (solid, with the number of callers) and 99th percentile (dashed)</text>

        """);
        foreach (var millis in (int[])[1, 10, 100])
        {
            svg.Append($"<path d='M70 {Y(millis * 1e3)}H690' stroke='#ddd'/>");
            svg.AppendLine($"<text x='62' y='{Y(millis * 1e3) + 4}' text-anchor='end'>{millis} ms</text>");
        }

        for (var rate = 0; rate <= rateMax; rate += 5_000)
        {
            svg.Append($"<path d='M{X(rate)} 30V335' stroke='#ddd'/>");
            svg.AppendLine($"<text x='{X(rate)}' y='352' text-anchor='middle'>{rate:N0}</text>");
        }

        foreach (var (side, name, colour) in new[] { (0, "Kvorum", "#0b62a4"), (1, "etcd", "#b3541e") })
        {
            var line = points.Select(point => (
                X: X(Median(point[side], result => result.Rate)),
                Median: Y(Median(point[side], result => result.Median)),
                P99: Y(Median(point[side], result => result.P99)))).ToArray();
            svg.Append($"<g fill='{colour}'>");
            svg.AppendLine($"<text x='620' y='{300 + (20 * side)}' font-weight='bold'>{name}</text>");
            var pen = $"<polyline fill='none' stroke='{colour}' stroke-width='2'";
            svg.AppendLine($"{pen} points='{string.Join(' ', line.Select(at => $"{at.X},{at.Median}"))}'/>");
            svg.Append($"{pen} stroke-dasharray='4' ");
            svg.Append($"points='{string.Join(' ', line.Select(at => $"{at.X},{at.P99}"))}'/>");
            svg.AppendJoin("", line.Zip(callers, (at, count) => $"\n<circle cx='{at.X}' cy='{at.Median}' r='3'/>"
                + $"<text x='{at.X + 5}' y='{at.Median + 14}'>{count}</text>"));
            svg.AppendLine("</g>");
        }

        var images = Directory.CreateDirectory(Path.Combine(Path.GetDirectoryName(page.Path) ?? "", "images"));
        File.WriteAllText(Path.Combine(images.FullName, "latency.svg"), $"{svg}</svg>\n");
        return "![Put latency against throughput for Kvorum and etcd, from 1 to 1,000 callers](images/latency.svg)";

        int X(double rate) => (int)(70 + (620 * rate / rateMax));

        static int Y(double micros) => (int)(335 - (100 * Math.Log10(micros / 300)));
    }

    private string OneNode()
    {
        using Store kvorum = new(Programs.Published, nodes: 1), etcd = new(Programs.Etcd, nodes: 1);
        Store[] both = [kvorum, etcd];
        var starts = ByTurns(both, store => store.Restart());
        Thread.Sleep(TimeSpan.FromSeconds(3));
        var before = both.Select(store => store.ThreadMicros()).ToArray();
        Thread.Sleep(TimeSpan.FromSeconds(10));
        var idleCpu = both.Zip(before, (store, micros) => new List<double> { (store.ThreadMicros() - micros) / 10 })
            .ToArray();
        var idleMemory = both.Select(store => new List<double> { store.MemoryMebibytes("VmRSS") }).ToArray();
        var disk = both.Select(store => new List<double> { store.DiskMebibytes }).ToArray();
        foreach (var store in both)
        {
            store.Load("txn-put --txn-ops 125 --key-size 8 --val-size 256 --key-space-size 500000 --clients 8", 4_000);
            store.Control("put last the-last-event");
        }

        var snapshots = ByTurns(both, store => Millis(() => store.Control($"snapshot save {store.Path}/saved.db")));
        var watches = ByTurns(both, store => Millis(() => store.WatchUntil("the-last-event"u8)));
        return Table(
            Row("first response after the start (ms)", starts, start => start.Response),
            Row("first write after the start (ms)", starts, start => start.Write),
            Row("idle memory (MiB)", idleMemory, mebibytes => mebibytes),
            Row("idle CPU (µs per second)", idleCpu, micros => micros),
            Row("empty data directory (MiB)", disk, mebibytes => mebibytes),
            Row("500,000 keys: `etcdctl snapshot save` (ms)", snapshots, millis => millis),
            Row("500,000 keys: `etcdctl watch` from revision 1 (ms)", watches, millis => millis));
    }

    private static double Millis(Action action)
    {
        var watch = Stopwatch.StartNew();
        action();
        return watch.Elapsed.TotalMilliseconds;
    }

    private static string Table(params string[] rows) =>
        $"| Measure | Kvorum | etcd |\n|---|---:|---:|\n{string.Join('\n', rows)}";

    private static string Row<T>(string name, List<T>[] sides, Func<T, double> figure)
    {
        var (ours, theirs) = (Median(sides[0], figure), Median(sides[1], figure));
        var all = sides.Select(side => string.Join(' ', side.Select(result => $"{figure(result):F0}")));
        Console.Error.WriteLine($"{name}: {string.Join(" / ", all)}; ratio {ours / theirs:0.00}");
        return $"| {name} | {ours:N0} | {theirs:N0} |";
    }

    private static double Median<T>(List<T> results, Func<T, double> figure) => results.Select(figure).Median();
}

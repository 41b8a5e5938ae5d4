using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary><c>engines [keys] [rocksdb,memory,etcd]</c>: one node with many keys, on each engine and on etcd.</summary>
/// <remarks>
/// Each node gets every key once (16 bytes, with 256 random ones), is measured, killed and started again, and read at
/// random.
/// </remarks>
internal static class EnginesScenario
{
    private const int ReadSeconds = 10, RangeKeys = 100;
    private const long QuotaBytes = 16L << 30;

    public static int Run(Arguments arguments)
    {
        var (keys, engines) = (arguments.Count(0, 10_000_000), arguments.Text(1, "rocksdb,memory,etcd").Split(','));
        var figures = engines.SelectMany(engine => Measure(engine, keys).Select(figure =>
        {
            Console.WriteLine($"{engine}: {figure.Name}: {figure.Text}");
            return figure;
        })).ToLookup(figure => figure.Name, figure => figure.Text);
        var titles = engines.Select(engine => engine == Programs.Etcd ? engine : $"Kvorum, {engine}");
        Console.WriteLine($"""
            | {keys:N0} keys | {string.Join(" | ", titles)} |
            | --- |{string.Concat(engines.Select(_ => " --- |"))}
            {string.Join('\n', figures.Select(row => $"| {row.Key} | {string.Join(" | ", row)} |"))}
            """);
        return 0;
    }

    private static IEnumerable<(string Name, string Text)> Measure(string engine, int keys)
    {
        using var workspace = new Workspace("engines");
        var isEtcd = engine == Programs.Etcd;
        var node = workspace.CreateNodes(isEtcd ? Programs.Etcd : Programs.Built, 1)[0];
        var flags = $"--quota-backend-bytes {QuotaBytes} {(isEtcd ? "" : $"--engine {engine}")}";
        Start();

        var fill = node.Bench($"--op fill --clients 1000 --keys {keys}");
        yield return ("keys written per second", $"{fill.Rate:N0}");
        yield return ("CPU time per write", $"{fill.ServerCpu:N1} µs");
        yield return ("memory after the writes (RSS)", Memory("VmRSS"));
        yield return ("peak memory", Memory("VmHWM"));
        var bytes = node.DiskBytes;
        yield return ("on disk, log included", $"{bytes >> 20} MiB, {bytes / (keys * 272.0):N2} of keys and values");

        node.Kill();
        var clock = Stopwatch.StartNew();
        Start();
        yield return ("restart after kill -9", $"{clock.Elapsed.TotalSeconds:N1} s");
        yield return ("memory after the restart", Memory("VmRSS"));
        yield return ("point reads per second", Read(""));
        yield return ($"ranges of {RangeKeys} keys per second", Read($"--range-keys {RangeKeys}"));
        yield return ("memory after reads", Memory("VmRSS"));

        void Start()
        {
            node.Start($"{flags} {StoreNode.InitialCluster(node)}");
            node.WaitUntilHealthy();
        }

        string Memory(string field) => $"{(long)node.MemoryMebibytes(field)} MiB";

        string Read(string range)
        {
            var reads = node.Bench($"--op range --filled --clients 100 --seconds {ReadSeconds} --keys {keys} {range}");
            return $"{reads.Rate:N0}, median {reads.Median:N0} µs";
        }
    }
}

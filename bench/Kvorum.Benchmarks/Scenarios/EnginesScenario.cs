using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Kvorum.Benchmarks;

/// <summary><c>engines [keys] [rocksdb,memory,etcd]</c>: one node with many keys, on each engine and on etcd.</summary>
/// <remarks>
/// Each node gets every key once (16 bytes, with 256 random ones), is measured, killed and started again, read at
/// random, and then sends everything to an empty second node. Ten million keys need about 25 GB of disk.
/// </remarks>
internal static class EnginesScenario
{
    private const int ReadSeconds = 10, RangeKeys = 100;
    private const long QuotaBytes = 16L << 30;

    public static int Run(Arguments arguments)
    {
        var (keys, engines) = (arguments.Count(0, 10_000_000), arguments.Text(1, "rocksdb,memory,etcd").Split(','));
        var page = new ResultsPage();
        var figures = engines.SelectMany(engine => Measure(engine, keys).Select(figure =>
        {
            Console.WriteLine($"{engine}: {figure.Name}: {figure.Text}");
            return figure;
        })).ToLookup(figure => figure.Name, figure => figure.Text);
        var titles = engines.Select(engine => engine == Programs.Etcd ? engine : $"Kvorum, {engine}");
        var table = $"""
            {keys:N0} keys, {page.Conditions}

            | One node | {string.Join(" | ", titles)} |
            | --- |{string.Concat(engines.Select(_ => " --- |"))}
            {string.Join('\n', figures.Select(row => $"| {row.Key} | {string.Join(" | ", row)} |"))}
            """;
        Console.WriteLine($"{table}\n");
        page.Replace("engines", table);
        return 0;
    }

    private static IEnumerable<(string Name, string Text)> Measure(string engine, int keys)
    {
        using var workspace = new Workspace("engines");
        var isEtcd = engine == Programs.Etcd;
        var nodes = workspace.CreateNodes(isEtcd ? Programs.Etcd : Programs.Built, 2);
        var (node, second) = (nodes[0], nodes[1]);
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

        var (target, join) = (AppliedIndex(node), $"--join {node.Url}");
        if (isEtcd)
        {
            Programs.Run(
                "etcdctl", $"--endpoints={node.Url} member add {second.Name} --learner --peer-urls={second.PeerUrl}");
            join = $"{StoreNode.InitialCluster(nodes)} --initial-cluster-state existing";
        }

        clock.Restart();
        second.Start($"{flags} {join}");
        while (AppliedIndex(second) < target)
        {
            Thread.Sleep(100);
        }

        yield return ("snapshot transfer to an empty node", $"{clock.Elapsed.TotalSeconds:N1} s");
        yield return ("peak memory of the sender", Memory("VmHWM"));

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

    /// <summary>0 while the node does not respond.</summary>
    private static long AppliedIndex(StoreNode node)
    {
        try
        {
            var status = Programs.Run("etcdctl", $"--endpoints={node.Url} endpoint status --write-out=json");
            return (long?)JsonNode.Parse(status)?[0]?["Status"]?["raftAppliedIndex"] ?? 0;
        }
        catch (IOException)
        {
            return 0;
        }
    }
}

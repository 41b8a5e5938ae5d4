using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary>Calls per second, and microseconds: latencies, and CPU time per call.</summary>
internal sealed record Result(double Rate, double Median, double P99, double Cpu, double ClientCpu);

/// <summary>One cluster of <see cref="EtcdComparison"/>, driven by etcd's tools.</summary>
internal sealed class Store : IDisposable
{
    private readonly Workspace _workspace;
    private readonly StoreNode[] _nodes;

    public Store(string program, int nodes)
    {
        _workspace = new Workspace(program == Programs.Etcd ? "compare-etcd" : "compare-kvorum");
        _nodes = _workspace.CreateNodes(program, nodes);
        try
        {
            Start();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Path => _workspace.Path;

    public double DiskMebibytes => _nodes.Sum(node => node.DiskBytes) / (double)(1 << 20);

    private string Endpoints => string.Join(',', _nodes.Select(AddressOf));

    /// <summary>Starts with empty directories; returns the milliseconds until the first response and write.</summary>
    public (double Response, double Write) Restart()
    {
        foreach (var node in _nodes)
        {
            node.Kill();
            Directory.Delete(node.DataPath, recursive: true);
        }

        return Start();
    }

    public Result Load(string arguments, int calls, bool atLeader = true) =>
        Measure($"{arguments} --total {calls}", calls, atLeader);

    /// <summary>Runs the generator. Of several summaries, the last one counts.</summary>
    public Result Measure(string arguments, int calls, bool atLeader = true)
    {
        var endpoints = atLeader ? AddressOf(_nodes[Http.IndexOfLeader(_nodes.Select(node => node.Url))]) : Endpoints;
        var (servers, client) = (ServerMicros(), StatMicros("self", field: 13));
        var report = Programs.Run("benchmark", $"{arguments} --precise --endpoints {endpoints}");
        return report.Contains("Error distribution", StringComparison.Ordinal)
            ? throw new IOException($"Calls failed: {report}")
            : new Result(
                Figure("Requests/sec:"), Figure("50% in") * 1e6, Figure("99% in") * 1e6,
                (ServerMicros() - servers) / calls, (StatMicros("self", field: 13) - client) / calls);

        double Figure(string label) =>
            double.Parse(Regex.Matches(report, $@"{label}\s+(\S+)")[^1].Groups[1].Value, null);
    }

    public string Control(string arguments) => Programs.Run("etcdctl", $"--endpoints {Endpoints} {arguments}");

    public void WatchUntil(ReadOnlySpan<byte> last)
    {
        var watch = _workspace.Start(
            "etcdctl", $"--endpoints {Endpoints} watch --prefix \"\" --rev 1 -w protobuf", readsOutput: true);
        var (buffer, kept) = (new byte[1 << 20], 0);
        while (buffer.AsSpan(0, kept).IndexOf(last) < 0)
        {
            var tail = Math.Min(kept, last.Length);
            buffer.AsSpan(kept - tail, tail).CopyTo(buffer);
            kept = tail + watch.StandardOutput.BaseStream.ReadAtLeast(buffer.AsSpan(tail), 1);
        }

        watch.Kill();
    }

    /// <summary>Of the largest node.</summary>
    public double MemoryMebibytes(string field) => _nodes.Max(node => node.MemoryMebibytes(field));

    /// <summary>CPU time of the living threads, which is counted more finely than that of the process.</summary>
    public double ThreadMicros() => Directory.GetDirectories($"/proc/{_nodes[0].Process.Id}/task")
        .Sum(thread => double.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[0], null)) / 1000;

    public void Dispose() => _workspace.Dispose();

    private static string AddressOf(StoreNode node) => new Uri(node.Url).Authority;

    /// <summary>User and system time in /proc/PID/stat: from field 11 its own, from 13 that of its children.</summary>
    private static double StatMicros(string process, int field) =>
        File.ReadAllText($"/proc/{process}/stat").Split(") ")[^1].Split(' ')[field..(field + 2)]
            .Sum(ticks => double.Parse(ticks, null)) * 10_000;

    private double ServerMicros() => _nodes.Sum(node => StatMicros($"{node.Process.Id}", field: 11));

    private (double Response, double Write) Start()
    {
        var clock = Stopwatch.StartNew();
        Array.ForEach(_nodes, node => node.Start(StoreNode.InitialCluster(_nodes)));
        Http.Poll(() => Http.Get($"{_nodes[0].Url}/version"), intervalMilliseconds: 2);
        var response = clock.Elapsed.TotalMilliseconds;
        Http.Poll(
            () => Http.Post($"{_nodes[0].Url}/v3/kv/put", """{"key":"YQ==","value":"YQ=="}"""),
            intervalMilliseconds: 2);
        return (response, clock.Elapsed.TotalMilliseconds);
    }
}

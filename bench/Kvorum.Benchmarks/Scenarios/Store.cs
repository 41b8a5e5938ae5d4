using System.ComponentModel;
using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary>Calls per second, and microseconds: latencies, and CPU time per call.</summary>
internal sealed record Result(double Rate, double Median, double P99, double Cpu);

/// <summary>One cluster of <see cref="SmallRequests"/>, driven by etcd's tools.</summary>
internal sealed class Store : IDisposable
{
    private const string Generator = "benchmark";

    private readonly Workspace _workspace;
    private readonly StoreNode[] _nodes;

    public Store(string program, int nodes)
    {
        Name = program == Programs.Etcd ? program : "Kvorum";
        _workspace = new Workspace(Name);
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

    public string Name { get; }

    public double DiskMebibytes => _nodes.Sum(node => node.DiskBytes) / (double)(1 << 20);

    private string Endpoints => string.Join(',', _nodes.Select(AddressOf));

    public static void RequireGenerator()
    {
        try
        {
            Programs.Run(Generator, "--help");
        }
        catch (Win32Exception)
        {
            throw new UsageException($"Expected etcd's load generator, {Generator}, in the PATH. See bench/README.md.");
        }
    }

    /// <summary>Starts with empty directories; returns the milliseconds until the first write.</summary>
    public double Restart()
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
        var before = CpuMicros();
        var report = Programs.Run(Generator, $"{arguments} --precise --endpoints {endpoints}");
        WaitUntilIdle();
        var cpu = CpuMicros() - before;
        return report.Contains("Error distribution", StringComparison.Ordinal)
            ? throw new IOException($"Calls failed: {report}")
            : new Result(Figure("Requests/sec:"), Figure("50% in") * 1e6, Figure("99% in") * 1e6, cpu / calls);

        double Figure(string label) =>
            double.Parse(Regex.Matches(report, $@"{label}\s+(\S+)")[^1].Groups[1].Value, null);
    }

    /// <summary>Of the largest node.</summary>
    public double MemoryMebibytes(string field) => _nodes.Max(node => node.MemoryMebibytes(field));

    /// <summary>Samples the largest node during a load, because Linux records only the resident set's peak.</summary>
    public double PeakAnonymousMebibytes(Action load)
    {
        var loading = Task.Run(load);
        var peak = 0.0;
        do
        {
            peak = Math.Max(peak, MemoryMebibytes("RssAnon"));
        }
        while (!loading.Wait(TimeSpan.FromMilliseconds(50)));
        return peak;
    }

    /// <summary>CPU time of the living threads, which is counted more finely than that of the process.</summary>
    public double ThreadMicros() => Directory.GetDirectories($"/proc/{_nodes[0].Process.Id}/task")
        .Sum(thread => double.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[0], null)) / 1000;

    public void Dispose() => _workspace.Dispose();

    private static string AddressOf(StoreNode node) => new Uri(node.Url).Authority;

    private double CpuMicros() => _nodes.Sum(node => node.Process.CpuTime().TotalMicroseconds);

    /// <summary>Until the nodes use a fifth of a core, so that deferred work is charged to its cause.</summary>
    private void WaitUntilIdle()
    {
        const int Millis = 300;
        Http.Poll(
            () =>
            {
                var before = CpuMicros();
                Thread.Sleep(Millis);
                return CpuMicros() - before <= Millis * 1000 / 5 ? "idle" : null;
            },
            intervalMilliseconds: 0);
    }

    private double Start()
    {
        var clock = Stopwatch.StartNew();
        Array.ForEach(_nodes, node => node.Start(StoreNode.InitialCluster(_nodes)));
        Http.Poll(
            () => Http.Post($"{_nodes[0].Url}/v3/kv/put", """{"key":"YQ==","value":"YQ=="}"""),
            intervalMilliseconds: 2);
        return clock.Elapsed.TotalMilliseconds;
    }
}

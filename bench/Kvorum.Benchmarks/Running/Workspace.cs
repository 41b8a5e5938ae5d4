using System.Diagnostics;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary>A directory and the processes that run in it. Disposing kills them and deletes it.</summary>
/// <param name="parent">
/// By default the current directory: temporary files may be in memory, where a sync costs nothing.
/// </param>
internal sealed class Workspace(string name, string parent = "") : IDisposable
{
    private const int PeerPortOffset = 10;

    private readonly List<Process> _processes = [];

    public string Path { get; } =
        Directory.CreateDirectory($"{parent}kvorum-bench-{name}-{Environment.ProcessId}").FullName;

    /// <summary>Environment variables for the processes that start from now on.</summary>
    public Dictionary<string, string?> Variables { get; } = [];

    public TimeSpan CpuTime => TimeSpan.FromTicks(_processes.Sum(process => process.CpuTime().Ticks));

    public Process Start(string program, string arguments, bool readsOutput = false, bool readsErrors = false)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = Path,
            RedirectStandardInput = true,
            RedirectStandardOutput = readsOutput,
            RedirectStandardError = readsErrors,
        };
        foreach (var (variable, value) in Variables)
        {
            start.Environment[variable] = value;
        }

        _processes.Add(Programs.Start(start));
        return _processes[^1];
    }

    /// <summary>Nodes n0, n1 and so on, on loopback, not started.</summary>
    /// <param name="program">A kvorum program or <see cref="Programs.Etcd"/>.</param>
    public StoreNode[] CreateNodes(string program, int count, int? firstPort = null) =>
    [
        .. Enumerable.Range(firstPort ?? FreePorts.Block(PeerPortOffset + count), count).Select((port, n) =>
            new StoreNode(
                this, program, $"n{n}", $"http://127.0.0.1:{port}", $"http://127.0.0.1:{port + PeerPortOffset}")),
    ];

    /// <summary>Returns before the nodes are ready.</summary>
    public StoreNode[] StartCluster(string program, int count, string flags = "", int? firstPort = null)
    {
        var nodes = CreateNodes(program, count, firstPort);
        Array.ForEach(nodes, node => node.Start($"{StoreNode.InitialCluster(nodes)} {flags}"));
        return nodes;
    }

    /// <param name="isDurable">Whether it syncs each write before it responds.</param>
    public (Process Process, int Port) StartRedis(bool isDurable)
    {
        var port = FreePorts.Block(1);
        var sync = isDurable ? "--appendonly yes --appendfsync always" : "";
        return (Start("redis-server", $"--bind 127.0.0.1 --port {port} --save \"\" --logfile redis.log {sync}"), port);
    }

    public void Dispose()
    {
        _processes.ForEach(process => process.Kill(entireProcessTree: true));
        _processes.ForEach(process => process.WaitForExit());
        _processes.ForEach(process => process.Dispose());
        Directory.Delete(Path, recursive: true);
    }
}

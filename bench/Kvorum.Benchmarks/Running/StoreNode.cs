using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Kvorum.Benchmarks;

/// <summary>A node of Kvorum or etcd, as a process.</summary>
internal sealed class StoreNode(Workspace workspace, string program, string name, string url, string peerUrl)
{
    private Process? _process;

    public string Name => name;

    public string Url => url;

    public string PeerUrl => peerUrl;

    public string DataPath => $"{workspace.Path}/{name}-{new Uri(url).Port}";

    /// <summary>A second client URL, if any.</summary>
    public string? ExtraUrl { get; set; }

    /// <summary>The flags that both programs understand.</summary>
    public string Flags => $"--name {name} --data-dir \"{DataPath}\" "
        + $"--listen-client-urls {url}{(ExtraUrl is null ? "" : $",{ExtraUrl}")} "
        + $"--advertise-client-urls {url} --listen-peer-urls {peerUrl} --initial-advertise-peer-urls {peerUrl}";

    public Process Process => _process ?? throw new InvalidOperationException($"{name} was not started.");

    public long DiskBytes => long.Parse(Programs.Run("du", $"-s -B1 \"{DataPath}\"").Split('\t')[0], null);

    public static string InitialCluster(params StoreNode[] nodes) =>
        $"--initial-cluster {string.Join(',', nodes.Select(node => $"{node.Name}={node.PeerUrl}"))}";

    public static string Endpoints(StoreNode[] nodes) => string.Join(',', nodes.Select(node => node.Url));

    public void Start(string flags) => _process = program == Programs.Etcd
        ? workspace.Start(program, $"{Flags} {flags} --logger zap --log-level error")
        : workspace.Start(program, $"serve {Flags} {flags} --log-level error", readsOutput: true);

    public void Kill()
    {
        Process.Kill();
        Process.WaitForExit();
    }

    public void Stop()
    {
        Process.Terminate();
        Process.WaitForExit();
    }

    /// <summary>Waits until it serves a linearizable read.</summary>
    public void WaitUntilHealthy() => Http.Poll(() => Http.Get($"{url}/health"), minutesMax: 10);

    /// <summary>A field of /proc/PID/status, such as VmRSS.</summary>
    public double MemoryMebibytes(string field) => double.Parse(
        File.ReadLines($"/proc/{Process.Id}/status").First(line => line.StartsWith(field, StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], null) / 1024;

    public LoadReport Bench(string arguments) => LoadReport.Parse(
        Programs.Run(Programs.Built, $"bench --output json --endpoints {url} --pids {Process.Id} {arguments}"));
}

/// <summary>The result of 'kvorum bench': calls per second, and microseconds.</summary>
internal sealed record LoadReport(double Rate, double Median, double ServerCpu)
{
    public static LoadReport Parse(string json)
    {
        var load = JsonNode.Parse(json)?["load"]?[0];
        return load?["failures"] is JsonObject { Count: 0 }
            ? new(Figure("calls_per_second"), Figure("p50_us"), Figure("server_cpu_us_per_call"))
            : throw new InvalidOperationException($"Requests failed: {load?["failures"]}");

        double Figure(string name) => (double?)load[name] ?? double.NaN;
    }
}

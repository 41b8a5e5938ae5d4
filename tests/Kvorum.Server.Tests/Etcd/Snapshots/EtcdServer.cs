using System.Diagnostics;
using System.Text.Json;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>A real etcd of one member, where it is installed.</summary>
internal sealed class EtcdServer : IAsyncDisposable
{
    private readonly Process _process;
    private readonly string _url;

    private EtcdServer(Process process, string url)
    {
        _process = process;
        _url = url;
        Url = new Uri(url);
        Client = new EtcdClient(Url);
    }

    public Uri Url { get; }

    public EtcdClient Client { get; }

    /// <summary>Skips the test, with the reason, where there is none.</summary>
    public static void Require()
    {
        EtcdCtl.Require();
        Assert.SkipUnless(
            EtcdCtl.Find("etcd") is not null,
            "etcd is not installed (Debian package etcd-server): nothing is restored into it or compared with it.");
    }

    /// <summary>What <c>etcdctl snapshot status</c> says of a file; it checks every page.</summary>
    public static async Task<(long Revision, long Rows, long Bytes)> StatusAsync(string snapshot)
    {
        var (exit, output) = await EtcdCtl.RunAsync("", "", "snapshot", "status", snapshot, "-w=json");
        Assert.True(exit == 0, output);
        using var status = JsonDocument.Parse(output);
        return (
            status.RootElement.GetProperty("revision").GetInt64(),
            status.RootElement.GetProperty("totalKey").GetInt64(),
            status.RootElement.GetProperty("totalSize").GetInt64());
    }

    public static async Task<EtcdServer> RestoreAsync(string snapshot, string directory)
    {
        var (client, peer, data) = Place(directory);
        var (exit, output) = await EtcdCtl.RunAsync(
            "", "", "snapshot", "restore", snapshot, "--name=m", $"--data-dir={data}", $"--initial-cluster=m={peer}",
            $"--initial-advertise-peer-urls={peer}");
        Assert.True(exit == 0, output);
        return await StartAsync(client, peer, data);
    }

    /// <summary>Starts an empty one.</summary>
    public static Task<EtcdServer> StartAsync(string directory, string version = "3.4")
    {
        var folder = version == "3.5" ? Environment.GetEnvironmentVariable("KVORUM_TEST_ETCD35") : "";
        Assert.SkipWhen(folder is null, "KVORUM_TEST_ETCD35 does not name a folder with the programs of etcd 3.5.");
        var (client, peer, data) = Place(directory);
        return StartAsync(client, peer, data, folder is "" ? null : Path.Combine(folder, "etcd"));
    }

    /// <summary>Saves a snapshot as its own command line does.</summary>
    public async Task SaveAsync(string snapshot)
    {
        var (exit, output) = await EtcdCtl.RunAsync(_url, "", "snapshot", "save", snapshot);
        Assert.True(exit == 0, output);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        _process.Kill();
        await _process.WaitForExitAsync(CancellationToken.None);
        _process.Dispose();
    }

    private static (string Client, string Peer, string Data) Place(string directory)
    {
        var ports = TestNode.FreePorts(2);
        return ($"http://127.0.0.1:{ports[1]}", $"http://127.0.0.1:{ports[2]}",
            Path.Combine(directory, $"etcd-{ports[1]}"));
    }

    private static async Task<EtcdServer> StartAsync(string client, string peer, string data, string? path = null)
    {
        path ??= EtcdCtl.Find("etcd") ?? throw new InvalidOperationException("Require comes first.");
        var process = Process.Start(new ProcessStartInfo(
            path,
            [
                "--name=m", $"--data-dir={data}", $"--listen-client-urls={client}", $"--advertise-client-urls={client}",
                $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=m={peer}",
                "--log-level=error", "--bcrypt-cost=4",
            ]));
        var server = new EtcdServer(process ?? throw new InvalidOperationException("etcd did not start."), client);

        // It waits for the port and the leader by itself.
        var (exit, output) = await EtcdCtl.RunAsync(
            client, "", "get", "k", "--dial-timeout=50s", "--command-timeout=50s");
        Assert.True(exit == 0 || output.Contains("user name is empty", StringComparison.Ordinal), output);
        return server;
    }
}

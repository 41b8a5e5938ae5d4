using System.Net;
using System.Text;
using Kvorum.Server.Documents;
using Kvorum.SystemTests.Checking;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests;

/// <summary>
/// Three unprivileged nodes on root-owned volumes, with the heap limit of a 1 GiB container and 150 ms in each
/// direction between them.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class DistantClusterTests
{
    private const int User = 1654;
    private const string BehindProxy = "127.0.0.2";

    [Fact]
    public async Task Distant_nodes_serve_etcdctl_and_curl_and_lose_nothing_when_killed_one_by_one()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Only root can start nodes as another user.");
        Assert.SkipUnless(File.Exists("/usr/bin/setpriv") && File.Exists("/usr/bin/curl"), "Needs setpriv and curl.");
        EtcdCtl.Require();
        using var machine = new TemporaryDirectory();

        // The program is copied because that user may have no access to the build directory.
        await RunAsync("sh", "-ec", $"""
            cd "$0"; mkdir bin; cp "$1"/kvorum bin
            if [ -f "$1"/kvorum.dll ]; then cp "$1"/*.dll "$1"/kvorum.*.json bin; fi; chmod -R a+rX .
            for n in n1 n2 n3; do mkdir $n; mkdir -m 700 $n/lost+found; chown 0:{User} $n; chmod 2775 $n; done
            """, machine.Path, KvorumProcess.Folder);
        using var cluster = new Cluster(3, machine.At, []);
        using var stop = new CancellationTokenSource();
        Task[] proxies = [.. cluster.Nodes.Select(node => StartBehindProxy(node, machine, stop.Token))];
        try
        {
            await Task.WhenAll(cluster.Nodes.Select(ReadyAsync));
            await UseCurlAsync([.. cluster.Nodes.Select(node => node.ClientUrl)]);
            await KillOneByOneAsync(cluster);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(proxies);
        }
    }

    private static Task StartBehindProxy(ClusterNode node, TemporaryDirectory machine, CancellationToken stop)
    {
        var port = new Uri(node.PeerUrl).Port;
        node.Environment = new() { ["DOTNET_GCHeapHardLimit"] = "0x30000000", ["HOME"] = "/" }; // 75 % of 1 GiB.
        node.CommandLine =
        [
            "setpriv", $"--reuid={User}", $"--regid={User}", "--clear-groups", machine.At("bin/kvorum"),
            .. node.Arguments.Select(word => word == node.PeerUrl ? $"http://{BehindProxy}:{port}" : word),
            "--initial-advertise-peer-urls", node.PeerUrl,
        ];
        node.Start();
        return DelayProxy.RunAsync(
            new(IPAddress.Loopback, port), new(IPAddress.Parse(BehindProxy), port), TimeSpan.FromMilliseconds(150),
            stop);
    }

    /// <summary>The requests of the README.</summary>
    private static async Task UseCurlAsync(string[] urls)
    {
        const string Json = "Content-Type: application/json";
        await CurlAsync($"{urls[0]}/keys/a", "-H", Json, "-d", """{"type":"PUT","value":["cat","dog"]}""");
        Assert.Equal("""["cat","dog"]""", await CurlAsync($"{urls[1]}/keys/a"));
        await CurlAsync($"{urls[2]}/keys/a", "-H", Json, "-d", """{"type":"APPEND","value":"emu"}""");
        Assert.Equal("""["cat","dog","emu"]""", await CurlAsync($"{urls[0]}/keys/a"));

        await CurlAsync("-X", "PUT", "--data-binary", "red", $"{urls[0]}/v1/kv/colour");
        Assert.Matches("ETag: \"4\"", await CurlAsync("-i", $"{urls[1]}/v1/kv/colour"));
        string[] swap = ["-i", "-X", "PUT", "-H", "If-Match: \"4\"", $"{urls[2]}/v1/kv/colour", "--data-binary"];
        Assert.Matches("^HTTP/1.1 204", await CurlAsync([.. swap, "blue"]));
        Assert.Matches("^HTTP/1.1 412", await CurlAsync([.. swap, "green"]));
        Assert.Equal("red", await CurlAsync($"{urls[0]}/v1/kv/colour?at=4"));
        Assert.Matches("colour", await CurlAsync($"{urls[0]}/v1/kv?prefix=col&limit=10"));
        Assert.Matches("Ymx1ZQ==", await CurlAsync("-d", """{"key":"Y29sb3Vy"}""", $"{urls[0]}/v3/kv/range"));
    }

    private static async Task KillOneByOneAsync(Cluster cluster)
    {
        var leader = await cluster.LeaderAsync();
        var status = NodeReport.Parse(null, Encoding.UTF8.GetBytes(await CurlAsync(leader.ClientUrl)));
        Assert.Equal(2, status.PeerRoundTripsMs.Values.Count(ms => ms >= 290));
        var load = Load.Start(cluster);
        try
        {
            foreach (var node in cluster.Nodes.OrderBy(node => node != leader))
            {
                await EtcdCtl.RunAsync([node.ClientUrl], "put", node.Name, "kept");
                node.Kill();
                await load.MoreAsync(10);
                node.Start();
                await ReadyAsync(node);
                var value = await EtcdCtl.RunAsync([node.ClientUrl], "get", node.Name, "--print-value-only");
                Assert.Equal("kept", value.Trim());
            }
        }
        finally
        {
            await load.StopAsync();
        }

        await StoreCheck.HoldsAsync(cluster, load);
        Assert.Equal("blue", await leader.GetAsync("colour"));
    }

    private static Task ReadyAsync(ClusterNode node) => Wait.UntilAsync(
        $"{node.Name} ready", Wait.Usual, async () => (await node.SendAsync(HttpMethod.Get, "/readyz")).Status == 200);

    private static Task<string> CurlAsync(params string[] arguments) =>
        RunAsync("curl", ["-sS", "--noproxy", "*", .. arguments]);

    private static async Task<string> RunAsync(string program, params string[] arguments)
    {
        using var process = KvorumProcess.Start(program, arguments, new Dictionary<string, string>());
        Assert.True(await process.WaitForExitAsync(Wait.Usual) == 0, process.Errors);
        return process.Output.Trim();
    }
}

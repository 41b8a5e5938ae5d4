using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests.Settings;

/// <summary>A link named etcd, started as etcd's units and manifests start it.</summary>
[Trait("Campaign", "sample")]
public sealed class EtcdReplacementTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly string _etcd;

    public EtcdReplacementTests() =>
        _etcd = File.CreateSymbolicLink(_directory.At("etcd"), KvorumProcess.Binary).FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <summary>The unit sets the name and the directory; the addresses would be in /etc/default/etcd.</summary>
    [Fact]
    public async Task The_unit_of_debian_starts_a_node_that_notifies_systemd()
    {
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.Bind(new UnixDomainSocketEndPoint(_directory.At("notify")));
        using var node = KvorumProcess.Start(_etcd, [], new Dictionary<string, string>
        {
            ["NOTIFY_SOCKET"] = _directory.At("notify"),
            ["ETCD_NAME"] = "host.example",
            ["ETCD_DATA_DIR"] = _directory.At("default"),
            ["ETCD_LISTEN_CLIENT_URLS"] = "http://127.0.0.1:0",
            ["ETCD_LISTEN_PEER_URLS"] = "http://127.0.0.1:0",
            ["ETCD_LOG_OUTPUTS"] = $"stdout,{_directory.At("log")}",
        });
        await ReceiveAsync(systemd, "READY=1");
        var url = await FindAsync(() => node.Output, @"clients.*?(http://127.0.0.1:[1-9]\d*)");
        using var http = new HttpClient();
        Assert.Equal("ok\n", await http.GetStringAsync(new Uri($"{url}/readyz"), Cancel));

        node.Signal(KvorumProcess.SigTerm);
        await ReceiveAsync(systemd, "STOPPING=1");
        Assert.Equal(0, await node.WaitForExitAsync(Wait.Usual));
        Assert.Equal(
            (node.Output + "\n", ""), (await File.ReadAllTextAsync(_directory.At("log"), Cancel), node.Errors));
        var metadata = _directory.At("default/member/kvorum/member.json");
        Assert.Contains("host.example", await File.ReadAllTextAsync(metadata, Cancel));
    }

    /// <summary>The arguments of kubeadm 1.34, and the experimental names of earlier versions.</summary>
    [Fact]
    public async Task The_static_pod_of_kubeadm_starts_a_node_that_passes_its_probes()
    {
        using var certificates = new TestCertificates();
        var (server, peer) = (certificates.Issue("server"), certificates.Issue("peer"));
        using var node = KvorumProcess.Start(
            _etcd,
            [
                "--advertise-client-urls=https://127.0.0.1:0", $"--cert-file={server.CertificatePath}",
                "--client-cert-auth=true", $"--data-dir={_directory.At("data")}",
                "--feature-gates=InitialCorruptCheck=true", "--experimental-initial-corrupt-check=true",
                "--initial-advertise-peer-urls=https://127.0.0.1:0", "--initial-cluster=cp1=https://127.0.0.1:0",
                $"--key-file={server.KeyPath}", "--listen-client-urls=https://127.0.0.1:0",
                "--listen-metrics-urls=http://127.0.0.1:0", "--listen-peer-urls=https://127.0.0.1:0", "--name=cp1",
                $"--peer-cert-file={peer.CertificatePath}", "--peer-client-cert-auth=true",
                $"--peer-key-file={peer.KeyPath}", $"--peer-trusted-ca-file={certificates.RootPath}",
                "--snapshot-count=10000", $"--trusted-ca-file={certificates.RootPath}",
                "--watch-progress-notify-interval=5s", "--experimental-watch-progress-notify-interval=5s",
            ],
            new Dictionary<string, string>());
        var url = await FindAsync(() => node.Errors, @"metrics-urls: serving ([^\s""]+)\.");
        using var http = new HttpClient();
        foreach (var probe in (string[])["/readyz", "/livez", "/health?exclude=NOSPACE&serializable=true"])
        {
            await Wait.UntilAsync(probe, Wait.Usual, async () =>
            {
                using var response = await http.GetAsync(new Uri($"{url}{probe}"), Cancel);
                return response.IsSuccessStatusCode;
            });
        }
    }

    [Fact]
    public async Task The_default_directory_of_etcd_is_not_served_as_an_empty_store()
    {
        Directory.CreateDirectory(_directory.At("default.etcd/member/snap"));
        const string Script = "cd \"$0\" && ./etcd --version && exec ./etcd -listen-client-urls http://127.0.0.1:0 "
            + "-listen-peer-urls http://127.0.0.1:0";
        using var node = KvorumProcess.Start("sh", ["-c", Script, _directory.Path], new Dictionary<string, string>());
        Assert.Equal(1, await node.WaitForExitAsync(Wait.Usual));
        Assert.StartsWith("etcd Version: 3.", node.Output, StringComparison.Ordinal);
        Assert.Matches("data directory of etcd.*'kvorum migrate'.*'kvorum snapshot restore'", node.Errors);
    }

    [Fact]
    public async Task On_a_terminal_the_first_line_is_json_with_the_fields_of_etcd()
    {
        Tool.Require("script", "Debian package bsdutils");
        var command = $"exec '{_etcd}' --data-dir '{_directory.At("data")}' --max-wals 1 --auth-token wrong";
        using var terminal = KvorumProcess.Start(
            "script", ["-q", "-e", "-c", command, "/dev/null"], new Dictionary<string, string> { ["TERM"] = "xterm" });

        Assert.Equal(2, await terminal.WaitForExitAsync(Wait.Usual));
        var lines = terminal.Output.Split('\n').Select(JsonLine).ToArray();
        Assert.Contains("--max-wals has no effect", lines[0], StringComparison.Ordinal);
        Assert.Contains("--auth-token", lines[^1], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--nmae=a")]
    [InlineData("--election-timeout=soon")]
    public async Task A_wrong_flag_is_reported_as_json(string flag)
    {
        using var node = KvorumProcess.Start(_etcd, [flag], new Dictionary<string, string>());
        Assert.Equal(2, await node.WaitForExitAsync(Wait.Usual));
        Assert.Contains(flag.Split('=')[0], string.Concat(node.Errors.Split('\n').Select(JsonLine)));
    }

    [Theory]
    [InlineData("gateway")]
    [InlineData("grpc-proxy")]
    public async Task A_proxy_of_etcd_is_refused_with_the_alternatives(string command)
    {
        using var proxy = KvorumProcess.Start(_etcd, [command, "start"], new Dictionary<string, string>());
        Assert.Equal(2, await proxy.WaitForExitAsync(Wait.Usual));
        Assert.Matches($"no '{command}'.*load balancer", proxy.Errors);
    }

    [Theory]
    [InlineData("ignore", "serve --listen-client-urls http://127.0.0.1:$1 --listen-peer-urls http://127.0.0.1:0")]
    [InlineData("block", "serve --listen-client-urls http://127.0.0.1:$1 --listen-peer-urls http://127.0.0.1:0")]
    [InlineData("ignore", "up --nodes 1 --port $1")]
    public async Task Sigint_stops_a_job_that_inherited_it_as_ignored_or_blocked(string how, string command)
    {
        var port = FreePorts.Block(2);
        using var job = KvorumProcess.Start(
            "sh",
            [
                "-c", $"exec env --{how}-signal=INT \"$0\" {command} --data-dir \"$2\"", KvorumProcess.Binary,
                $"{port}", _directory.At("data"),
            ],
            new Dictionary<string, string>());
        using var http = new HttpClient();
        await Wait.UntilAsync("the node", Wait.Usual, async () =>
            await Record.ExceptionAsync(() => http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/readyz"))) is null);

        job.Signal(KvorumProcess.SigInt);

        Assert.Equal(0, await job.WaitForExitAsync(Wait.Usual));
    }

    public void Dispose() => _directory.Dispose();

    /// <returns>The message.</returns>
    private static string JsonLine(string line)
    {
        var fields = Assert.IsType<JsonObject>(JsonNode.Parse(line));
        Assert.Equal(
            ["time", "level", "category", "event", "message", "ts", "logger", "caller", "msg"],
            fields.Select(field => field.Key));
        Assert.Matches(@"^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{6}Z$", $"{fields["ts"]}");
        return $"{fields["msg"]}";
    }

    private static Task<string> FindAsync(Func<string> log, string pattern) => Wait.ForAsync(
        pattern, Wait.Usual,
        () => Task.FromResult(Regex.Match(log(), pattern) is { Success: true } found ? found.Groups[1].Value : null));

    private static async Task ReceiveAsync(Socket systemd, string state)
    {
        var buffer = new byte[256];
        string received;
        do
        {
            var count = await systemd.ReceiveAsync(buffer, Cancel).AsTask().WaitAsync(Wait.Usual, Cancel);
            received = Encoding.ASCII.GetString(buffer, 0, count);
        }
        while (received.StartsWith("EXTEND_TIMEOUT_USEC=", StringComparison.Ordinal));
        Assert.Equal(state, received);
    }
}

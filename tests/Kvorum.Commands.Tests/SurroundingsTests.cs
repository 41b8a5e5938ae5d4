using Google.Protobuf.WellKnownTypes;
using Kvorum.Client;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Commands.Tests;

/// <summary>A node among start scripts, log rotation, name servers and proxies.</summary>
[NeedsLinux("Uses Linux's signals and a shell.")]
[Trait("Campaign", "sample")]
public sealed class SurroundingsTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Block(4);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_node_logs_to_a_named_pipe_and_ignores_the_signals_of_log_rotation()
    {
        using var node = Shell($"mkfifo log; cat log & {Serve(_port)} --log-outputs log");
        await PutAsync("127.0.0.1", _port);
        foreach (var name in (string[])["USR1", "USR2", "ALRM", "TERM"])
        {
            using var kill = Shell($"kill -s {name} {node.Pid}");
            Assert.Equal(0, await kill.WaitForExitAsync(Wait.Usual));
        }

        Assert.Equal(0, await node.WaitForExitAsync(Wait.Usual));
        Assert.Contains("Stopping: SIGTERM", node.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_runs_with_its_standard_streams_closed()
    {
        using var node = Shell($"{Serve(_port)} <&- >&- 2>&-");
        await PutAsync("127.0.0.1", _port);
        node.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await node.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task A_wildcard_endpoint_means_this_machine()
    {
        using var first = Shell(Serve(_port));
        await PutAsync("0.0.0.0", _port);
        using var second = Shell($"{Serve(_port + 2)} --join http://0.0.0.0:{_port}");
        Assert.Equal(3, await PutAsync("127.0.0.1", _port + 2));
    }

    [Fact]
    public void A_wildcard_that_a_member_advertises_does_not_mean_this_machine()
    {
        using var advertised = new Endpoint(new("http://0.0.0.0:2379"), null, KvorumClientOptions.Parse("n1:2379"));
        Assert.Null(advertised.Target);
    }

    [Fact]
    public async Task A_wildcard_peer_URL_is_explained()
    {
        using var node = Shell(ServeBeside("0.0.0.0"));
        await LogsAsync(node, "0.0.0.0 names no machine");
    }

    [Fact]
    public async Task A_peer_is_dialled_although_its_lookup_outlasts_the_limit_of_a_handshake()
    {
        Tool.Require("nft", "Debian package nftables");
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Needs root.");
        await File.WriteAllTextAsync(_directory.At("script"), $$"""
            set -e
            printf 'nameserver 127.0.0.1\nsearch .\noptions timeout:6 attempts:1\n' > resolv.conf
            echo 'hosts: dns files' > nsswitch.conf
            printf '127.0.0.2 b.test\n127.0.0.3 b.test\n' > hosts
            for file in resolv.conf nsswitch.conf hosts; do mount --bind $file /etc/$file; done
            ip link set lo up
            nft 'table ip silent { chain input { type filter hook input priority 0; udp dport 53 drop; }; }'
            {{ServeBeside("b.test")}}
            """);
        using var node = Shell("exec unshare --net --mount sh -c '. ./script' \"$0\"");
        await LogsAsync(node, "Connection refused");
    }

    [Fact]
    public async Task A_user_without_a_home_directory_can_use_TLS()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Needs root.");
        using var node = Shell("unset HOME; exec unshare --map-user 54321 \"$0\" serve --auto-tls "
            + "--listen-client-urls https://127.0.0.1:0 --listen-peer-urls http://127.0.0.1:0");
        await LogsAsync(node, "serves clients at https");
    }

    [Fact]
    public async Task A_node_needs_no_working_directory_and_reports_a_lost_data_directory()
    {
        const string Leave = "mkdir gone; cd gone; rmdir ../gone";
        using var relative = Shell($"{Leave}; {Serve(_port)}");
        await LogsAsync(relative, "The working directory is gone.");

        using var node = Shell($"{Leave}; {Serve(_port)} --data-dir \"$1/data\"");
        await PutAsync("127.0.0.1", _port);
        using var http = new HttpClient();
        var status = await http.GetStringAsync(new Uri($"http://127.0.0.1:{_port}/v1/status"));
        Assert.DoesNotContain("data-directory-missing", status, StringComparison.Ordinal);
        File.Delete(_directory.At("data/member.json"));
        await LogsAsync(node, "Problem data-directory-missing");
    }

    [Theory]
    [InlineData(413, "a proxy may limit the size")]
    [InlineData(426, "a proxy forwarded gRPC as HTTP/1")]
    [InlineData(502, "a proxy may have had no response")]
    [InlineData(404, "is this a node's client URL?")]
    public async Task An_error_page_is_reported_with_its_likely_cause(int status, string cause)
    {
        using var response = new HttpResponseMessage((System.Net.HttpStatusCode)status);
        using var page = new MemoryStream("<html>"u8.ToArray());
        var reader = new MessageReader<Empty>(response, page, Empty.Parser);
        var error = await Assert.ThrowsAsync<GrpcException>(async () => await reader.ReadAsync(default));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
    }

    private static async Task LogsAsync(KvorumProcess process, string text) => await Wait.UntilAsync(
        $"'{text}' on stderr", 2 * Wait.Usual, () => process.Errors.Contains(text, StringComparison.Ordinal));

    private static string Serve(int port) => $"exec \"$0\" serve --name n{port} "
        + $"--listen-client-urls http://127.0.0.1:{port} --listen-peer-urls http://127.0.0.1:{port + 1}";

    private static async Task<long> PutAsync(string host, int port)
    {
        await using var client = new KvorumClient($"Endpoints={host}:{port};Timeout=60s");
        return await client.PutAsync("colour", "red");
    }

    private string ServeBeside(string host) => $"{Serve(_port)} --allow-insecure "
        + $"--initial-cluster n{_port}=http://127.0.0.1:{_port + 1},b=http://{host}:{_port + 3}";

    private KvorumProcess Shell(string script) => KvorumProcess.Start(
        "sh", ["-c", $"cd \"$1\"; {script}", KvorumProcess.Binary, _directory.Path], new Dictionary<string, string>());
}

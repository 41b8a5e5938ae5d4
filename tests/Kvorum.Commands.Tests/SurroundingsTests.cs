using System.Net;
using System.Net.Sockets;
using Google.Protobuf.WellKnownTypes;
using Kvorum.Client;
using Kvorum.Commands.Locks;

namespace Kvorum.Commands.Tests;

/// <summary>A node among start scripts, log rotation, name servers and proxies.</summary>
[Trait("Campaign", "sample")]
public sealed class SurroundingsTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int _port = FreePorts.Block(4);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Log_rotation_by_pipe_or_signal_ends_neither_a_node_nor_a_lock()
    {
        using var node = Shell($"mkfifo log; cat log & {Serve(_port)} --log-outputs log,file");
        await PutAsync("127.0.0.1", _port);
        using var locked = Shell(
            $"exec \"$0\" lock job --timeout 60s --endpoints 127.0.0.1:{_port} -- sh -c 'kill -s USR1 $PPID; exit 7'");
        Assert.Equal(7, await locked.WaitForExitAsync(Wait.Usual));
        foreach (var name in (string[])["USR1", "USR2", "TERM"])
        {
            using var kill = Shell($"kill -s {name} {node.Pid}");
            Assert.Equal(0, await kill.WaitForExitAsync(Wait.Usual));
        }

        Assert.Equal(0, await node.WaitForExitAsync(Wait.Usual));
        Assert.Contains("Stopping: SIGTERM", node.Output, StringComparison.Ordinal);
        using var isPrivate = Shell("test $(stat -c %a file) = 600");
        Assert.Equal(0, await isPrivate.WaitForExitAsync(Wait.Usual));
    }

    [Theory]
    [InlineData(KvorumProcess.SigInt, 130)]
    [InlineData(KvorumProcess.SigTerm, 143)]
    public async Task A_signal_ends_a_short_command_that_is_the_first_process(int signal, int code)
    {
        using var silent = new TcpListener(IPAddress.Loopback, _port);
        silent.Start();
        using var container = Contained($"exec \"$0\" get colour --timeout 5m --endpoints 127.0.0.1:{_port}");
        await Wait.UntilAsync("a connection", 2 * Wait.Usual, silent.Pending);
        Assert.Equal(code, await SignalFirstProcessAsync(container, signal));
    }

    [Fact]
    public async Task A_node_that_is_the_first_process_stops_gracefully()
    {
        using var container = Contained(Serve(_port));
        await PutAsync("127.0.0.1", _port);
        Assert.Equal(0, await SignalFirstProcessAsync(container, KvorumProcess.SigTerm));
        Assert.Contains("Stopping: SIGTERM", container.Errors, StringComparison.Ordinal);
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
    public async Task A_peer_is_dialled_at_its_second_address_after_a_slow_lookup()
    {
        Tool.Require("nft", "Debian package nftables");

        // A lookup takes 6 s: the resolver tries the name, and then the name in its search domain.
        using var node = Isolated(
            "nft 'table ip silent { chain input { type filter hook input priority 0; udp dport 53 drop; }; }'\n"
                + ServeBeside("b.test"),
            ("resolv.conf", "nameserver 127.0.0.1\nsearch .\noptions timeout:3 attempts:1\n"),
            ("nsswitch.conf", "hosts: dns files\n"), ("hosts", "::1 b.test\n127.0.0.1 b.test\n"));
        await LogsAsync(node, "Data directory");
        using var peer = Shell($"exec nsenter --target {node.Pid} --net sh -c '{Serve(_port + 2)}' \"$0\"");

        // The peer belongs to another cluster, so its refusal shows that it was reached.
        await LogsAsync(node, "refused this node");
    }

    [Fact]
    public async Task A_user_without_a_home_directory_can_use_TLS()
    {
        using var node = Isolated(
            "unset HOME; exec \"$0\" serve --auto-tls --listen-client-urls https://127.0.0.1:2379",
            ("passwd", ""), ("nsswitch.conf", "passwd: files\n"));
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
        Assert.DoesNotContain("was deleted", await DoctorAsync(), StringComparison.Ordinal);
        File.Delete(_directory.At("data/member.json"));
        Assert.Contains("was deleted", await DoctorAsync(), StringComparison.Ordinal);

        async Task<string> DoctorAsync()
        {
            using var doctor = await KvorumProcess.RunAsync(
                ["doctor", "--endpoints", $"127.0.0.1:{_port}", "--timeout", "25s"]);
            return doctor.Output;
        }
    }

    [Theory]
    [InlineData(413, "a proxy may limit the size")]
    [InlineData(426, "a proxy forwarded gRPC as HTTP/1")]
    [InlineData(502, "a proxy may have had no response")]
    [InlineData(404, "is this a node's client URL?")]
    public async Task An_error_page_is_reported_with_its_likely_cause(int status, string cause)
    {
        using var response = new HttpResponseMessage((HttpStatusCode)status);
        using var page = new MemoryStream("<html>"u8.ToArray());
        var reader = new MessageReader<Empty>(response, page, Empty.Parser);
        var error = await Assert.ThrowsAnyAsync<Exception>(
            async () => await reader.ReadAsync(TestContext.Current.CancellationToken));
        Assert.Equal("GrpcException", error.GetType().Name);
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

    /// <returns>The exit code.</returns>
    private async Task<int> SignalFirstProcessAsync(KvorumProcess container, int signal)
    {
        var first = ProcessTree.Of(container.Pid).Single(process => process.Id != container.Pid);
        using var kill = Shell($"kill -{signal} {first.Id}");
        Assert.Equal(0, await kill.WaitForExitAsync(Wait.Usual));
        return await container.WaitForExitAsync(Wait.Usual);
    }

    private string ServeBeside(string host) => $"{Serve(_port)} --allow-insecure "
        + $"--initial-cluster n{_port}=http://127.0.0.1:{_port + 1},b=http://{host}:{_port + 3}";

    /// <summary>Runs a script in its own network, with the given files in place of those in /etc.</summary>
    private KvorumProcess Isolated(string script, params (string Name, string Text)[] files)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Needs root.");
        Array.ForEach(files, file => File.WriteAllText(_directory.At(file.Name), file.Text));
        File.WriteAllLines(
            _directory.At("script"),
            ["ip link set lo up", .. files.Select(file => $"mount --bind {file.Name} /etc/{file.Name}"), script]);
        return Shell("exec unshare --net --mount sh -ec '. ./script' \"$0\"");
    }

    /// <summary>Runs a script as process 1 of its own namespace.</summary>
    private KvorumProcess Contained(string script)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Needs root.");
        return Shell($"exec unshare --pid --fork --kill-child --mount-proc sh -c '{script}' \"$0\"");
    }

    private KvorumProcess Shell(string script)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs Linux's signals and a shell.");
        string[] arguments = ["-c", $"cd \"$1\"; {script}", KvorumProcess.Binary, _directory.Path];
        return KvorumProcess.Start("sh", arguments, new Dictionary<string, string>());
    }
}

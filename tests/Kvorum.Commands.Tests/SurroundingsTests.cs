using Google.Protobuf.WellKnownTypes;
using Kvorum.Client;

namespace Kvorum.Commands.Tests;

/// <summary>A node under what start scripts and log rotation do to it.</summary>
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

    [Theory]
    [InlineData(426, "a proxy forwarded gRPC as HTTP/1")]
    [InlineData(502, "a proxy got no response")]
    [InlineData(404, "is this a node's client URL?")]
    public void An_HTTP_error_names_its_likely_cause(int status, string cause)
    {
        using var response = new HttpResponseMessage((System.Net.HttpStatusCode)status);
        var reader = new MessageReader<Empty>(response, Stream.Null, Empty.Parser);
        Assert.Contains(cause, reader.Status().Detail, StringComparison.Ordinal);
    }

    private static string Serve(int port) => $"exec \"$0\" serve --name n{port} "
        + $"--listen-client-urls http://127.0.0.1:{port} --listen-peer-urls http://127.0.0.1:{port + 1}";

    private static async Task<long> PutAsync(string host, int port)
    {
        await using var client = new KvorumClient($"Endpoints={host}:{port};Timeout=60s");
        return await client.PutAsync("colour", "red");
    }

    private KvorumProcess Shell(string script) => KvorumProcess.Start(
        "sh", ["-c", $"cd \"$1\"; {script}", KvorumProcess.Binary, _directory.Path], new Dictionary<string, string>());
}

using Kvorum.Commands.Serve;
using Kvorum.Server;
using Kvorum.Server.Hosting;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.SystemTests.Settings;

/// <summary>--force-new-cluster on both engines, killed at each of its steps.</summary>
[Trait("Campaign", "long")]
public sealed class ForcedClusterTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("memory", "rename")]
    [InlineData("rocksdb", "rename")]
    [InlineData("rocksdb", "unlink")]
    public async Task A_conversion_that_is_killed_anywhere_loses_no_write(string engine, string call)
    {
        Tool.Require("strace", "Debian's strace");
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(2);
        string[] peers = [$"http://127.0.0.1:{port}", $"http://127.0.0.1:{port + 1}"];
        Dictionary<string, string> Flags(int node, string path) => new()
        {
            ["name"] = $"n{node}",
            ["data-dir"] = directory.At(path),
            ["engine"] = engine,
            ["listen-client-urls"] = "http://127.0.0.1:0",
            ["listen-peer-urls"] = peers[node],
            ["initial-cluster"] = $"n0={peers[0]},n1={peers[1]}",
            ["wal-segment-bytes"] = "256KiB",
            ["snapshot-count"] = "8",
        };

        await using (var first = await StartAsync(Flags(0, "survivor")))
        await using (var second = await StartAsync(Flags(1, "lost")))
        {
            await Wait.UntilAsync("a leader", Wait.Usual, () => first.Node.Status.Leader is not null);
            for (var i = 0; i < 12; i++)
            {
                await first.Node.PutTextAsync($"key{i}", "value", Cancel);
            }
        }

        var step = 0;
        for (var wasKilled = true; wasKilled;)
        {
            var flags = new Dictionary<string, string>(Flags(0, $"copy{++step}")) { ["force-new-cluster"] = "true" };
            await RunAsync("cp", ["-a", directory.At("survivor"), flags["data-dir"]]);
            wasKilled = await KillAtAsync(call, step, flags);
            await using var server = await StartAsync(flags);
            await Wait.UntilAsync("a leader", Wait.Usual, () => server.Node.Status.Leader is not null);
            Assert.Equal("value", await server.Node.GetTextAsync("key11", Cancel));
            await Wait.UntilAsync("all keys", Wait.Usual, () => server.Node.Status.KeyCount == 12);
            Assert.Single(server.Node.Status.Members);
        }

        Assert.True(step > 4, $"Only {step} steps were reached.");
    }

    private static Task<KvorumServer> StartAsync(Dictionary<string, string> flags) => KvorumServer.StartAsync(
        ServeSettingsReader.Read(flags, new Dictionary<string, string>(), []).ToServerOptions(),
        NullLoggerFactory.Instance, Cancel);

    /// <returns>False if the conversion ended before that call.</returns>
    private static async Task<bool> KillAtAsync(string call, int step, Dictionary<string, string> flags)
    {
        // strace counts per thread, and the runtime's diagnostics would use up some of the calls.
        using var node = KvorumProcess.Start(
            "strace",
            [
                "-f", "-o", "/dev/null", "-e", $"trace=/^{call}", "-e", $"inject=/^{call}:signal=KILL:when={step}",
                KvorumProcess.Binary, "serve", "--exit-when-stdin-closes",
                .. flags.Select(flag => $"--{flag.Key}={flag.Value}"),
            ],
            new Dictionary<string, string> { ["DOTNET_EnableDiagnostics"] = "0" });
        bool IsConverted() => node.Errors.Contains("Forced new cluster", StringComparison.Ordinal);
        await Wait.UntilAsync("the kill or the conversion", Wait.Usual, () => node.HasExited || IsConverted());
        await node.FeedAsync([]);
        await node.WaitForExitAsync(Wait.Usual);
        return !IsConverted();
    }

    private static async Task RunAsync(string program, string[] arguments)
    {
        using var process = KvorumProcess.Start(program, arguments, new Dictionary<string, string>());
        Assert.Equal(0, await process.WaitForExitAsync(Wait.Usual));
    }
}

using Kvorum.Client;

namespace Kvorum.Platform.Tests;

public sealed class ProcessTests
{
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Up_serves_gRPC_and_REST_and_its_nodes_stop_gracefully()
    {
        var build = Build.Target;
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(22);
        string[] command = ["up", "--port", $"{port}", "--data-dir", build.PathOf(directory.At("up"))];
        using var up = build.Start(command);
        await PutAsync(up, $"http://127.0.0.1:{port}/v1/kv/colour", "žlutá");
        using var client = new KvorumClient($"http://127.0.0.1:{port + 10}");
        Assert.Equal("žlutá", (await client.GetAsync("colour"))?.Value.ToString());
        Assert.Equal("žlutá", await build.RunAsync(["get", "colour", "--endpoints", $"127.0.0.1:{port + 20}"]));
        await Wait.UntilAsync("up to publish its URLs", Build.Patience, () => File.Exists(directory.At("up/up.json")));
        Assert.Matches($"already running.*:{port}", await build.RunAsync(command, expectedCode: 1));

        if (OperatingSystem.IsWindows())
        {
            up.Kill(); // Ctrl-C would reach this process, too.
        }
        else
        {
            up.Signal(KvorumProcess.CtrlC);
            Assert.Equal(0, await up.WaitForExitAsync(Build.Patience));
            Assert.All(
                Directory.GetFiles(directory.At("up"), "n?.log"),
                log => Assert.Contains("Stopping", File.ReadAllText(log), StringComparison.Ordinal));
        }

        await Wait.UntilAsync("the nodes to release their directories", Build.Patience, () =>
            Directory.GetFiles(directory.Path, "lock", SearchOption.AllDirectories).All(IsFree));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Serve_runs_as_a_Windows_service()
    {
        var build = Build.Target;
        Assert.SkipUnless(
            build.IsWine || (build.IsWindows && Environment.IsPrivilegedProcess), "Needs an administrator on Windows.");
        using var nodes = new Nodes(1, "memory");
        var (sc, name, log) = (build with { Program = "sc.exe" }, $"kvorum-{Guid.NewGuid():N}", nodes.At("log"));
        string[] words = [build.PathOf(build.Program), .. nodes.Command(build, 0), "--log-outputs", build.PathOf(log)];
        await sc.RunAsync(["create", name, "binPath=", string.Join(' ', words.Select(word => $"\"{word}\""))]);
        try
        {
            await sc.RunAsync(["start", name]);
            await nodes.WriteAsync(1, 10);
            await nodes.AssertCompleteAsync(0);
        }
        finally
        {
            await sc.RunAsync(["stop", name]);
            await nodes.UntilAsync("the service to stop", async () =>
                (await sc.RunAsync(["query", name])).Contains("STOPPED", StringComparison.Ordinal));
            await sc.RunAsync(["delete", name]);
        }

        Assert.Contains("the service was stopped", await File.ReadAllTextAsync(log), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Embedded_nodes_share_their_data()
    {
        var sample = Build.Named("KVORUM_TEST_SAMPLE");
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(13);
        string[] flags = ["--port", $"{port}", "--data", sample.PathOf(directory.Path)];
        var shops = Enumerable.Range(1, 3).Select(shop => sample.Start(["--shop", $"{shop}", .. flags])).ToList();
        try
        {
            await PutAsync(shops[0], $"http://127.0.0.1:{port}/prices/tea/2.50", "");
            await Wait.UntilAsync("the price in another shop", Build.Patience, async () =>
                (await Nodes.TryGetAsync($"http://127.0.0.1:{port + 2}/prices/tea") ?? "")
                    .Contains("2.50", StringComparison.Ordinal));
        }
        finally
        {
            shops.ForEach(shop => shop.Dispose());
        }
    }

    private static Task PutAsync(KvorumProcess server, string url, string body) =>
        Wait.UntilAsync($"PUT {url}", Build.Patience, async () =>
        {
            Assert.False(server.HasExited, $"{server.Output}\n{server.Errors}");
            try
            {
                using var content = new StringContent(body);
                using var response = await Nodes.Http.PutAsync(new Uri(url), content);
                return response.IsSuccessStatusCode;
            }
            catch (HttpRequestException)
            {
                return false;
            }
        });

    private static bool IsFree(string lockPath)
    {
        try
        {
            File.OpenHandle(lockPath, share: FileShare.None).Dispose();
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }
}

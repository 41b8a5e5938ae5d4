using System.Text.RegularExpressions;
using Kvorum.SystemTests.Running;

namespace Kvorum.Package.Tests;

/// <summary>The program as users get it: as a .NET tool, and as one file without a runtime.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class ProgramTests(PackageFeed feed)
{
    [Fact]
    public async Task The_tool_is_installed_and_works()
    {
        var folder = feed.NewFolder("tool");
        await Tool.DotnetAsync(
            folder, "tool", "install", "Kvorum.Tool", "--version", feed.Version, "--tool-path", "bin");

        await WorksAsync(Path.Combine(folder, "bin", "kvorum"), folder);
    }

    /// <summary>Trimming takes away what nobody seems to use; here is whether somebody did.</summary>
    [Fact]
    public async Task The_single_file_works_although_it_is_trimmed()
    {
        var folder = feed.NewFolder("single");
        if (Environment.GetEnvironmentVariable("KVORUM_TEST_IMAGES") is { Length: > 0 } images)
        {
            // It takes minutes: where the container image has been made before, the same file was published for it.
            await WorksAsync(Path.Combine(images, "kvorum"), folder);
            return;
        }

        var output = Path.Combine(folder, "out");
        await Tool.DotnetAsync(
            Repository.Root, "publish", "src/Kvorum.Cli", "-p:PublishProfile=SingleFile", "-o", output, "-v", "quiet");

        Assert.Equal(["kvorum", "librocksdb.so"], Directory.GetFiles(output).Select(Path.GetFileName).Order());
        await WorksAsync(Path.Combine(output, "kvorum"), folder);
    }

    /// <summary>A bit of everything: a node, the client, JSON, tables, a snapshot, the simulator.</summary>
    private static async Task WorksAsync(string program, string folder)
    {
        var port = FreePorts.Block(2);
        var (client, peer) = ($"http://127.0.0.1:{port}", $"http://127.0.0.1:{port + 1}");
        string[] serve =
        [
            "serve", "--exit-when-stdin-closes", "--data-dir", Path.Combine(folder, "data"),
            "--listen-client-urls", client, "--listen-peer-urls", peer, "--wal-segment-bytes", "4MiB",
            "--engine", "rocksdb",
        ];
        using var node = KvorumProcess.Start(program, serve, new Dictionary<string, string>());

        await RunAsync("put", "greeting", "hello");
        Assert.Matches( // The library that comes with the program, not the system's.
            $"{Regex.Escape(Path.GetDirectoryName(program)!)}/.*librocksdb",
            File.ReadAllText($"/proc/{node.Pid}/maps"));
        Assert.Equal("hello", await RunAsync("get", "greeting"));
        Assert.Contains("\"role\": \"leader\"", await RunAsync("status", "--output", "json"), StringComparison.Ordinal);
        Assert.Contains("greeting", await RunAsync("get", "", "--prefix"), StringComparison.Ordinal);
        await RunAsync("snapshot", "save", Path.Combine(folder, "backup.db"));
        var inspected = await Tool.RunAsync(program, folder, "snapshot", "inspect", "backup.db");
        Assert.Contains("SHA-256", inspected, StringComparison.Ordinal);
        var simulated = await Tool.RunAsync(program, folder, "sim", "--seed", "7");
        Assert.Contains("0 violations", simulated, StringComparison.Ordinal);

        Task<string> RunAsync(params string[] arguments) =>
            Tool.RunAsync(program, folder, [.. arguments, "--endpoints", client]);
    }
}

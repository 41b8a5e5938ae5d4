namespace Kvorum.Platform.Tests;

public sealed class DataTests
{
    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_data_directory_moves_between_builds_in_both_directions() => MoveAsync("memory");

    [Fact]
    [Trait("Campaign", "long")]
    public Task A_RocksDB_directory_moves_between_builds_in_both_directions() => MoveAsync("rocksdb");

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_locked_directory_is_refused_and_a_backup_is_restored()
    {
        var build = Build.Target;
        using var nodes = new Nodes(1, "memory");
        var audit = nodes.At("audit.log");
        nodes.Start(build, 0, "--audit-log", build.PathOf(audit), "--audit-writes");
        await nodes.WriteAsync(20, 1_000);

        var port = FreePorts.Block(2);
        var refusal = await build.RunAsync(
            [
                "serve", .. nodes.IdentityFlags(build, 0), "--listen-client-urls", $"http://127.0.0.1:{port}",
                "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
            ],
            expectedCode: 1);
        Assert.Contains("ž ж n0 is in use by another process (pid", refusal, StringComparison.Ordinal);

        var backup = nodes.At("backup.db");
        await File.WriteAllTextAsync(backup, "an older backup");
        await build.RunAsync(["snapshot", "save", build.PathOf(backup), "--endpoints", nodes.UrlOf(0)]);
        await nodes.Client.PutAsync("k/after-the-backup", "lost");
        await nodes.StopAsync(0);
        Assert.InRange(File.ReadLines(audit).Count(), 21, int.MaxValue); // Each write opens the log to append.
        Directory.Delete(nodes.DataOf(0), recursive: true);
        await build.RunAsync(["snapshot", "restore", build.PathOf(backup), .. nodes.IdentityFlags(build, 0)]);
        nodes.Start(build, 0);
        await nodes.AssertCompleteAsync(0);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_seed_has_the_same_trace_as_on_this_machine()
    {
        string[] command = ["sim", "--seed", "7", "--windows-disk", "--hashes"];
        var hashes = await Task.WhenAll(Build.Target.RunAsync(command), Build.Host.RunAsync(command));
        Assert.Matches("^7 [0-9a-f]{16}", hashes[0]);
        Assert.Equal(hashes[1][..18], hashes[0][..18]);
    }

    private static async Task MoveAsync(string engine)
    {
        using var nodes = new Nodes(1, engine);
        foreach (var build in new[] { Build.Target, Build.Host, Build.Target })
        {
            nodes.Start(build, 0);
            await nodes.WriteAsync(15, 100_000);
            await nodes.UntilAsync("a snapshot or a table file", () => Task.FromResult(Directory.EnumerateFiles(
                nodes.DataOf(0), engine is "memory" ? "*.snap" : "*.sst", SearchOption.AllDirectories).Any()));
            await nodes.WriteAsync(5, 10);
            await nodes.AssertCompleteAsync(0);
            await nodes.StopAsync(0);
        }
    }
}

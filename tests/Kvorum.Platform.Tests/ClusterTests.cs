namespace Kvorum.Platform.Tests;

public sealed class ClusterTests
{
    [Fact]
    [Trait("Campaign", "sample")]
    public Task Killed_leaders_lose_nothing_and_a_lagging_node_installs_a_snapshot() => KillAsync(2, "memory");

    [Theory]
    [Trait("Campaign", "long")]
    [InlineData(20, "memory")]
    [InlineData(3, "rocksdb")]
    public Task Many_killed_leaders_lose_nothing(int kills, string engine) => KillAsync(kills, engine);

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Verify_cluster_finds_no_anomaly()
    {
        var build = Build.Target;
        using var directory = new TemporaryDirectory();
        var minutes = int.TryParse(Environment.GetEnvironmentVariable("KVORUM_TEST_MINUTES"), out var set) ? set : 10;
        var output = await build.RunAsync(
            [
                "verify", "cluster", "--minutes", $"{minutes}",
                "--port", $"{FreePorts.Block(20)}", "--out", build.PathOf(directory.Path),
            ],
            duration: TimeSpan.FromMinutes(minutes + 10));
        Assert.Contains("no anomaly", output, StringComparison.Ordinal);
    }

    private static async Task KillAsync(int kills, string engine)
    {
        var build = Build.Target;
        using var nodes = new Nodes(3, engine);
        nodes.All.ToList().ForEach(node => nodes.Start(build, node));
        await nodes.WriteAsync(10, 100);
        var firstSegments = nodes.All.Select(node => Segments(node).Min()).ToArray();
        for (var kill = 1; kill <= kills; kill++)
        {
            var leader = await nodes.LeaderAsync();
            var writing = nodes.WriteAsync(20, 100);
            var delay = TimeSpan.FromMilliseconds(kill * 5); // The kill meets a different step each time.
            await writing.WaitAsync(delay).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            nodes.Kill(leader);
            await writing;
            if (kill == 1)
            {
                await nodes.UntilAsync("the others to truncate their logs", async () =>
                {
                    await nodes.WriteAsync(5, 100_000);
                    return nodes.All.All(node => node == leader || !File.Exists(firstSegments[node]));
                });
            }

            nodes.Start(build, leader);
            await nodes.AssertCompleteAsync(leader);
            if (kill == 1)
            {
                var metrics = await Nodes.TryGetAsync($"{nodes.UrlOf(leader)}/metrics");
                Assert.Matches(@"(?m)^kvorum_snapshots_installed_total [1-9]", metrics);
            }
        }

        nodes.All.ToList().ForEach(nodes.Kill);
        nodes.All.ToList().ForEach(node => nodes.Start(build, node));
        await Task.WhenAll(nodes.All.Select(nodes.AssertCompleteAsync));

        string[] Segments(int node) => Directory.GetFiles(Path.Combine(nodes.DataOf(node), "wal"), "*.wal");
    }
}

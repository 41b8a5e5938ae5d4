using System.Text;
using Kvorum.Node;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>A node that restarts without a quorum serves the last state that it showed, or nothing.</summary>
public sealed class RestartedNodeTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("orderly")]
    [InlineData("crash after the quorum was lost")]
    public async Task A_survivor_serves_reads_and_backups_after_any_number_of_restarts(string stop)
    {
        await using var cluster = await WrittenAsync();
        var options = cluster.Options(1);
        if (stop != "orderly")
        {
            await cluster.Servers[1].StopAsync();
            await Survivor.WaitUntilSavedAsync(cluster.Url(1, "/"), options.DataPath);
            options = Crashed(options);
        }

        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
        for (var restart = 0; restart < 2; restart++)
        {
            await using var server = await cluster.StartAsync(options);
            Assert.Equal((200, "value"), await cluster.GetAsync(1, "/v1/kv/key?consistency=local"));
            using var capture = await server.Node.CaptureAsync(Cancel);
            Assert.Equal(2, capture.State.Revision);
        }
    }

    [Theory]
    [InlineData("crash in a healthy cluster")]
    [InlineData("damaged file")]
    [InlineData("file from before an older release ran")]
    public async Task A_node_that_cannot_know_what_it_showed_waits_for_a_leader(string cause)
    {
        await using var cluster = await WrittenAsync();
        var (options, file) = (cluster.Options(1), Path.Combine(cluster.Options(1).DataPath, "applied"));
        options = cause == "crash in a healthy cluster" ? Crashed(options) : options;
        await cluster.Servers[0].StopAsync();
        var saved = await File.ReadAllBytesAsync(file, Cancel);
        if (cause == "file from before an older release ran")
        {
            await using var between = await cluster.StartAsync(options);
            await cluster.GetUntilAsync(1, "/readyz", 200);
            await between.Node.PutTextAsync("later", "value", Cancel);
            Assert.False(IsSaved(options));
        }

        saved[20] ^= cause == "damaged file" ? (byte)1 : (byte)0;
        await File.WriteAllBytesAsync(file, saved, Cancel);
        await cluster.Servers[1].StopAsync();
        var server = await cluster.StartAsync(options with { RequestTimeout = TimeSpan.FromMilliseconds(200) });

        var (status, text) = await cluster.GetAsync(1, "/v1/kv/key?consistency=local");
        Assert.Equal((503, true), (status, text.Contains("--force-new-cluster", StringComparison.Ordinal)));
        using var body = new StringContent("{}", Encoding.UTF8);
        using var backup = await cluster.Http.PostAsync(cluster.Url(1, "/v3/maintenance/snapshot"), body, Cancel);
        var refusal = await backup.Content.ReadAsStringAsync(Cancel);
        Assert.Contains("--force-new-cluster", refusal, StringComparison.Ordinal);
        await Assert.ThrowsAsync<NoLeaderException>(() => server.Node.CaptureAsync(Cancel));
        await Assert.ThrowsAsync<NoLeaderException>(
            () => server.Node.ReadAsync(RequestGate.AnyKey, Consistency.Local, TimeSpan.Zero, Cancel));
        Assert.Equal(200, (await cluster.GetAsync(1, "/livez")).Status);

        // Another orderly restart teaches it nothing, but a leader does.
        await server.StopAsync();
        Assert.Equal(LocalData.Outdated, (await cluster.StartAsync(options)).Node.StartState.Data);
        await cluster.StartAsync(cluster.Options(2));
        var read = await cluster.GetUntilAsync(1, "/v1/kv/key?consistency=local", (found, _) => found != 503);
        Assert.Equal("value", read);
    }

    [Fact]
    public async Task A_follower_of_an_idle_cluster_serves_again_after_a_crash()
    {
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        await cluster.LeadAsync(cluster.Servers[1].Node);
        await cluster.Servers[1].Node.PutTextAsync("key", "value", Cancel);
        await cluster.GetUntilAsync(1, "/v1/kv/key", 200);
        await cluster.Servers[0].StopAsync();
        File.Delete(Path.Combine(cluster.Options(1).DataPath, "applied"));

        await cluster.StartAsync(cluster.Options(1));

        Assert.Equal("value", await cluster.GetUntilAsync(1, "/v1/kv/key?consistency=local", (code, _) => code != 503));
    }

    /// <summary>Also of a running node, whose locks forbid reading some files.</summary>
    internal static void Copy(string from, string to)
    {
        foreach (var file in Directory.GetFiles(from, "*", SearchOption.AllDirectories)
            .Where(file => Path.GetFileName(file) is not ("lock" or "spare") && Path.GetExtension(file) != ".tmp"))
        {
            var target = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            using var source = new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
            using var copy = File.Create(target);
            source.CopyTo(copy);
        }
    }

    private static bool IsSaved(ServerOptions options) =>
        new FileInfo(Path.Combine(options.DataPath, "applied")) is { Exists: true, Length: > 0 };

    /// <summary>The directory as a kill would leave it now.</summary>
    private static ServerOptions Crashed(ServerOptions options)
    {
        Copy(options.DataPath, $"{options.DataPath}.crashed");
        return options with { DataPath = $"{options.DataPath}.crashed" };
    }

    /// <summary>With two members, every committed entry is on both disks.</summary>
    private static async Task<TestCluster> WrittenAsync()
    {
        var cluster = new TestCluster(2);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        await cluster.Servers[0].Node.PutTextAsync("key", "value", Cancel);
        return cluster;
    }
}

using Kvorum.Server.Hosting;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>--wal-dir, --snapshot-count and --force-new-cluster.</summary>
public sealed class StorageSettingsTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_node_starts_only_with_the_directory_that_holds_its_log()
    {
        await using var cluster = new TestCluster(1);
        var plain = Small(cluster, 1);
        var path = $"{plain.DataPath}-wal";
        var options = plain with { WalPath = path };
        var server = await cluster.StartAsync(options);
        await PutAsync(cluster, 1, "a");
        await server.StopAsync();
        Assert.NotEmpty(Directory.GetFiles($"{path}/wal"));

        await AssertRefusedAsync(cluster, plain, "found none");
        await AssertRefusedAsync(cluster, plain with { WalPath = $"{path}2" }, $"found '{path}2'");
        await AssertRefusedAsync(cluster, options with { DataPath = $"{plain.DataPath}2" }, "does not belong to");
        Assert.False(Path.Exists($"{path}2") || Path.Exists($"{plain.DataPath}2"));

        Directory.Move(path, $"{path}.unmounted");
        Directory.CreateDirectory($"{path}/wal");
        await AssertRefusedAsync(cluster, options, "Is the volume mounted?");
        Directory.Delete(path, recursive: true);
        Directory.Move($"{path}.unmounted", path);
        await cluster.StartAsync(options);
        Assert.Equal("a", await cluster.GetUntilAsync(1, "/v1/kv/a", 200));
    }

    [Fact]
    public async Task An_existing_log_is_used_in_a_wal_directory_only_after_it_was_moved_there()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Needs the symbolic links of Unix.");
        await using var cluster = new TestCluster(1);
        var plain = Small(cluster, 1);
        var (own, path) = ($"{plain.DataPath}/wal", $"{plain.DataPath}-wal");
        Directory.CreateDirectory(path);
        await File.WriteAllTextAsync($"{path}/0000000000000000-0000000000000000.wal", "", Cancel);
        await AssertRefusedAsync(cluster, plain with { WalPath = path }, "holds a log of etcd");
        var server = await cluster.StartAsync(plain);
        await PutAsync(cluster, 1, "a");
        await server.StopAsync();

        await AssertRefusedAsync(cluster, plain with { WalPath = path }, $"mv {own} {path}/wal && ln -s");
        Directory.Move(own, $"{path}/wal");
        Directory.CreateSymbolicLink(own, $"{path}/wal");
        await cluster.StartAsync(plain with { WalPath = path });
        Assert.Equal("a", await cluster.GetUntilAsync(1, "/v1/kv/a", 200));
    }

    [Theory]
    [InlineData("")]
    [InlineData("/wal")]
    public async Task The_data_directory_under_another_name_keeps_the_log_in_its_usual_place(string below)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Needs the symbolic links of Unix.");
        await using var cluster = new TestCluster(1);
        var plain = Small(cluster, 1);
        var (own, alias) = ($"{plain.DataPath}/wal", $"{plain.DataPath}-alias");
        var options = plain with { WalPath = alias + below };
        Directory.CreateDirectory(plain.DataPath);
        Directory.CreateSymbolicLink(alias, plain.DataPath);
        File.CreateSymbolicLink(own, $"{alias}/wal");
        await AssertRefusedAsync(cluster, options, "is a link to itself");
        File.Delete(own);

        var server = await cluster.StartAsync(options);
        await PutAsync(cluster, 1, "a");
        await server.StopAsync();
        await cluster.StartAsync(options);

        Assert.Null(new FileInfo(own).LinkTarget);
        Assert.Equal("a", await cluster.GetUntilAsync(1, "/v1/kv/a", 200));
    }

    [Fact]
    public async Task Two_names_of_one_inode_are_the_same_file()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs statx.");
        using var folder = new TemporaryDirectory();

        // A hard link shares its device and inode, as a second mount does, and needs no privilege.
        await Tool.RunAsync("sh", folder.Path, "-c", "touch a b && ln a c");

        Assert.True(RealPath.IsSame(folder.At("a"), folder.At("c")));
        Assert.False(RealPath.IsSame(folder.At("a"), folder.At("b")));
        Assert.False(RealPath.IsSame(folder.At("missing"), folder.At("absent")));
    }

    [Fact]
    public async Task A_snapshot_is_taken_after_the_given_number_of_entries()
    {
        await using var cluster = new TestCluster(1);
        var options = Small(cluster, 1).WithNode(node => node with { SnapshotEntries = 20 });
        await cluster.StartAsync(options);
        await PutAsync(cluster, 1, "first");
        Assert.Empty(Directory.GetFiles($"{options.DataPath}/snap", "*.snap"));
        for (var i = 0; i < 20; i++)
        {
            await PutAsync(cluster, 1, $"k{i}");
        }

        await cluster.GetUntilAsync(
            1, "/readyz", _ => Directory.GetFiles($"{options.DataPath}/snap", "*.snap") is [_, ..]);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_forced_cluster_keeps_every_write_and_takes_new_members_but_no_former_ones()
    {
        await using var cluster = new TestCluster(3);
        var former = await WriteAndStopAsync(cluster);
        var forced = Small(cluster, 1) with { ForcesNewCluster = true };
        var server = await cluster.StartAsync(forced);
        Assert.Equal("last", await cluster.GetUntilAsync(1, "/v1/kv/last", 200));
        var id = server.Node.Status.ClusterId;
        Assert.NotEqual(former, id);

        KvorumServer[] others =
            [await cluster.StartAsync(Small(cluster, 2)), await cluster.StartAsync(Small(cluster, 3))];
        await Task.WhenAll(others.Select(other => other.Removed)).WaitAsync(TestNode.Patience, Cancel);
        await PutAsync(cluster, 1, "new");
        Assert.Single(server.Node.Status.Members);
        await Task.WhenAll(others.Select(other => other.StopAsync()));

        var second = Small(cluster, 2);
        Directory.Delete(second.DataPath, recursive: true);
        await cluster.StartAsync(
            second with { InitialCluster = [second.InitialCluster[1]], JoinUrls = [cluster.Url(1, "")] });
        Assert.Equal("new", await cluster.GetUntilAsync(2, "/v1/kv/new", 200));

        // A flag that was left in a unit file must not split the cluster.
        await server.StopAsync();
        server = await cluster.StartAsync(forced);
        Assert.Equal("first", await cluster.GetUntilAsync(1, "/v1/kv/first", 200));
        Assert.Equal((id, 2), (server.Node.Status.ClusterId, server.Node.Status.Members.Count));
    }

    [Fact]
    public async Task An_interrupted_conversion_is_resumed_and_a_damaged_or_empty_directory_is_refused()
    {
        await using var cluster = new TestCluster(3);
        await AssertRefusedAsync(cluster, Small(cluster, 1) with { ForcesNewCluster = true }, "found none");
        await WriteAndStopAsync(cluster);

        // A file in the place of the staging directory stops it after the commit.
        var options = Small(cluster, 1);
        await File.WriteAllTextAsync($"{options.DataPath}/new-cluster", "", Cancel);
        await AssertRefusedAsync(cluster, options with { ForcesNewCluster = true }, "new-cluster");
        File.Delete($"{options.DataPath}/new-cluster");
        var server = await cluster.StartAsync(options);
        Assert.Equal("last", await cluster.GetUntilAsync(1, "/v1/kv/last", 200));
        Assert.Single(server.Node.Status.Members);

        var damaged = Small(cluster, 2) with { ForcesNewCluster = true };
        Directory.Delete($"{damaged.DataPath}/wal", recursive: true);
        await AssertRefusedAsync(cluster, damaged, "lacks log entries");
        await AssertRefusedAsync(cluster, damaged, "lacks log entries");
    }

    private static ServerOptions Small(TestCluster cluster, int node) =>
        cluster.Options(node).WithNode(node => node with { WalSegmentBytes = 256 * 1024 });

    /// <returns>The cluster's id.</returns>
    private static async Task<ulong> WriteAndStopAsync(TestCluster cluster)
    {
        for (var node = 1; node <= 3; node++)
        {
            await cluster.StartAsync(Small(cluster, node).WithNode(node => node with { SnapshotEntries = 5 }));
        }

        // Without the third node, each write needs the first one's disk.
        await PutAsync(cluster, 3, "first");
        await cluster.Servers[2].StopAsync();
        foreach (var key in (string[])["a", "b", "c", "d", "e", "last"])
        {
            await PutAsync(cluster, 1, key);
        }

        var id = cluster.Servers[0].Node.Status.ClusterId;
        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync())).WaitAsync(TestNode.Patience, Cancel);
        return id;
    }

    private static async Task PutAsync(TestCluster cluster, int node, string key)
    {
        await cluster.GetUntilAsync(node, "/readyz", 200);
        using var value = new StringContent(key);
        using var response = await cluster.Http.PutAsync(cluster.Url(node, $"/v1/kv/{key}"), value, Cancel);
        response.EnsureSuccessStatusCode();
    }

    private static async Task AssertRefusedAsync(TestCluster cluster, ServerOptions options, string expected) =>
        Assert.Contains(
            expected, (await Assert.ThrowsAnyAsync<IOException>(() => cluster.StartAsync(options))).Message,
            StringComparison.Ordinal);
}

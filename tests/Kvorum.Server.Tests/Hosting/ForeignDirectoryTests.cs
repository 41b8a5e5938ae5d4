using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>Equal settings give equal ids, but an old disk or a wiped first node costs only its own machine.</summary>
public sealed class ForeignDirectoryTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_rolled_back_member_recovers_although_the_leaders_disk_was_replaced_since()
    {
        await using var cluster = new TestCluster(3);
        await ReplacedClusterTests.WriteAndStopAsync(cluster);
        var image = cluster.Options(2) with { DataPath = $"{cluster.Options(2).DataPath}.image" };
        RestartedNodeTests.Copy(cluster.Options(2).DataPath, image.DataPath);
        Directory.Delete(cluster.Options(1).DataPath, recursive: true);
        var majority = await ReplacedClusterTests.StartMajorityAsync(cluster);
        var replaced = await cluster.StartAsync(cluster.Options(1));
        await cluster.GetUntilAsync(1, "/v1/kv/key", 200);
        await Wait.UntilAsync("the vote of n1", Wait.Usual, () => replaced.Node.Status.MayVote);
        await cluster.LeadAsync(replaced.Node);
        await replaced.Node.PutTextAsync("later", "value", Cancel);
        await majority[0].StopAsync();

        var rolledBack = await cluster.StartAsync(image);

        await cluster.GetUntilAsync(2, "/v1/kv/later", 200);
        await Wait.UntilAsync("the vote of n2", Wait.Usual, () => rolledBack.Node.Status.MayVote);
        Assert.DoesNotContain(cluster.Logs.Messages, line => line.Contains(PeerHandshake.ForeignText));
    }

    [Fact]
    public async Task An_old_disk_in_a_rebuilt_cluster_changes_no_identity()
    {
        await using var cluster = new TestCluster(3);
        await ReplacedClusterTests.WriteAndStopAsync(cluster);
        foreach (var path in Enumerable.Range(1, 3).Select(node => cluster.Options(node).DataPath))
        {
            Directory.Move(path, $"{path}.old");
        }

        await ReplacedClusterTests.WriteAndStopAsync(cluster);
        var majority = await ReplacedClusterTests.StartMajorityAsync(cluster);
        var before = majority.Select(server => server.Node.Status.Incarnation).ToArray();

        var old = await cluster.StartAsync(cluster.Options(1) with { DataPath = $"{cluster.Options(1).DataPath}.old" });

        await Wait.UntilAsync("the old disk's calls", Wait.Usual, () => old.Transport.HasDialledAll);
        await cluster.Logs.WaitForAsync(PeerHandshake.ForeignText);
        await majority[0].Node.PutTextAsync("after", "value", Cancel);
        Assert.Equal(before, majority.Select(server => server.Node.Status.Incarnation));
        Assert.All(majority.Append(old), server => Assert.True(server.Node.Status.MayVote));
        Assert.Null(old.Node.Status.Leader);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_wiped_first_node_pauses_only_while_its_cluster_responds()
    {
        await using var cluster = new TestCluster(3);
        var first = await cluster.StartAsync(Alone(1));
        foreach (var node in (int[])[2, 3])
        {
            await cluster.StartAsync(Alone(node) with { JoinUrls = [cluster.Url(1, "/")] });
            await Wait.UntilAsync(
                "the promotion", Wait.Usual, () => first.Node.Status.Members.Count(member => member.IsVoter) == node);
            await cluster.SettledAsync();
        }

        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
        Directory.Delete(Alone(1).DataPath, recursive: true);
        var wiped = await cluster.StartAsync(Alone(1));
        await wiped.Node.PutTextAsync("rebuilt", "value", Cancel);

        // One old machine has no leader, so it does not stop a node that has taken writes since.
        var second = await cluster.StartAsync(Alone(2) with { RequestTimeout = TimeSpan.FromSeconds(1) });
        await Wait.UntilAsync("the report", 2 * Wait.Usual, () => Reports("foreign-peer"));
        Assert.Equal(404, (await cluster.GetAsync(1, "/v1/kv/key")).Status);

        var third = await cluster.StartAsync(Alone(3));
        await Wait.UntilAsync("the pause", Wait.Usual, () => Reports(Finding.MustJoin));
        Assert.Equal(503, (await cluster.GetAsync(1, "/v1/kv/key?consistency=local")).Status);
        Assert.Equal(503, (await cluster.GetAsync(1, "/readyz")).Status);
        Assert.Equal(200, (await cluster.GetAsync(1, "/livez")).Status);

        await Task.WhenAll(second.StopAsync(), third.StopAsync());
        await Wait.UntilAsync("the end of the pause", Wait.Usual, () => !Reports(Finding.MustJoin));
        Assert.Equal(404, (await cluster.GetAsync(1, "/v1/kv/key")).Status);

        bool Reports(string code) => wiped.Sources.Splits().Any(finding => finding.Code == code);

        ServerOptions Alone(int node) =>
            cluster.Options(node) with { InitialCluster = [cluster.Options(node).InitialCluster[node - 1]] };
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_wiped_first_node_takes_no_write_while_even_a_leaderless_member_calls(bool hasOtherId)
    {
        await using var cluster = new TestCluster(3);
        var options = Alone(1);
        if (hasOtherId)
        {
            var backup = await ReplacedClusterTests.WriteAndStopAsync(cluster);
            Array.ForEach([1, 2], node => Directory.Delete(Alone(node).DataPath, recursive: true));
            EtcdImport.Run(options, backup);
        }

        var first = await cluster.StartAsync(options);
        await first.Node.PutTextAsync("key", "value", Cancel);
        var second = await cluster.StartAsync(Alone(2) with { JoinUrls = [cluster.Url(1, "/")] });
        await Wait.UntilAsync("the promotion", Wait.Usual, () => first.Node.Status.Members.All(one => one.IsVoter));
        await cluster.SettledAsync();
        await first.StopAsync();
        Directory.Delete(options.DataPath, recursive: true);

        var wiped = await cluster.StartAsync(options with { FirstNodeWait = 1.5 * PeerLimits.BackOffMax });

        Assert.Equal(hasOtherId, wiped.Node.Status.ClusterId != second.Node.Status.ClusterId);
        using var value = new StringContent("lost");
        using var response = await cluster.Http.PutAsync(cluster.Url(1, "/v1/kv/new"), value, Cancel);
        Assert.Equal(503, (int)response.StatusCode);

        // If a member with the same id calls before the wiped node's first election, that node gives up its vote and
        // founds no cluster, so there is nothing to pause.
        await cluster.GetUntilAsync(1, "/", body => body.Contains(Finding.MustJoin, StringComparison.Ordinal)
            || (!hasOtherId && wiped.Node.Status is { MayVote: false, Role: not Node.NodeRole.Leader }));
        Assert.False(second.Stopped.IsCompleted);

        ServerOptions Alone(int node) =>
            cluster.Options(node) with { InitialCluster = [cluster.Options(node).InitialCluster[node - 1]] };
    }

    [Theory]
    [InlineData("http://127.0.0.1:2380", "http://127.0.0.1:2380", false)]
    [InlineData("http://localhost:2380", "http://localhost:2380", false)]
    [InlineData("http://127.0.0.1:0", "http://127.0.0.1:4000", false)]
    [InlineData("http://0.0.0.0:2380", "http://10.0.0.1:2380", true)]
    [InlineData("http://127.0.0.1:4000", "http://127.0.0.1:4000", true)]
    public void A_first_node_waits_for_calls_except_at_a_default_or_random_port(string listen, string peer, bool waits)
    {
        var options = new ServerOptions
        {
            Name = "n1",
            DataPath = "n1",
            ListenClientUrls = [],
            AdvertiseClientUrls = [],
            ListenPeerUrls = [new(listen)],
            InitialCluster = [new("n1", new(peer))],
        };

        Assert.Equal(waits, IdentityMonitor.CallWaitOf(options) > PeerLimits.BackOffMax);
    }

    [Fact]
    public void The_longest_lines_fit_a_handshake()
    {
        ulong[] ids = [.. Enumerable.Repeat(ulong.MaxValue, 100)];
        var directory = new DirectoryLine(new Uri($"https://host/{new string('p', 499)}"), ids);
        var process = new ProcessLine(1, true, ids[..SplitRecord.ClustersMax]);
        var scope = new ScopeLine(1, new string('s', ScopeName.LengthMax));

        var text = VersionLine.Append("", new(99, 99) { FileFormat = 1 }, process.Text + directory.Text + scope.Text);

        Assert.InRange(text.Length + PeerWire.ReverseLine.Length, 0, PeerLimits.TextBytesMax);
        Assert.Equal(directory.PeerUrl, DirectoryLine.Split(text).Line.PeerUrl);
        Assert.Equal(ids[..64], DirectoryLine.Split(text).Line.Incarnations); // As release 0.9 reads it.
        Assert.Equal(scope, ScopeLine.Split(text).Line);
        Assert.Equal(process.SplitClusters, ProcessLine.Split(text).Line.SplitClusters); // As release 0.5 reads it.
    }
}

using System.Text;
using Kvorum.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests;

[Trait("Campaign", "sample")]
public sealed class ReplicaComparisonTests
{
    /// <summary>Applies the nodes' rule to their statuses, far more often than they do.</summary>
    [Fact]
    public async Task It_is_quiet_through_lag_compactions_transfers_mixed_engines_and_an_upgrade()
    {
        var released = await ReleasedBuild.ProgramAsync();
        using var cluster = new Cluster(3, null, ["--snapshot-count=20", "--trailing-entries=5"]);
        foreach (var node in cluster.Nodes)
        {
            node.Environment["KVORUM_ENGINE"] = node.Name == "n1" ? "memory" : "rocksdb";
            node.CommandLine = [released, .. node.Arguments];
            node.Start();
        }

        await cluster.SettledAsync();
        NodeReport[] reports = [];
        foreach (var node in cluster.Nodes)
        {
            var load = Load.Start(cluster, writers: 4, valueBytes: 2048); // The log must outgrow the snapshots.
            await node.StopAsync();
            await CompareDuringAsync(cluster, cluster.OutrunAsync(() => load.MoreAsync(5)));
            using var client = new KvorumClient((await cluster.LeaderAsync()).ClientUrl);
            await client.CompactAsync(await client.PutAsync("compacted", node.Name));
            node.CommandLine = null;
            node.Start();
            await CompareDuringAsync(cluster, Wait.UntilAsync("a transfer", 3 * Wait.Usual, async () =>
                (await node.SendAsync(HttpMethod.Get, "/readyz")).Status == 200));
            Assert.Matches(@"snapshots_installed_total [1-9]", (await node.SendAsync(HttpMethod.Get, "/metrics")).Body);
            await CompareDuringAsync(cluster, load.MoreAsync(40));
            await load.StopAsync();
            await Wait.UntilAsync("a comparison of all three", Wait.Usual, async () =>
            {
                reports = await CompareDuringAsync(cluster, Task.CompletedTask);
                return reports.CountBy(one => one.StateHashIndex).Any(at => at.Value == 3);
            });
        }

        Assert.Contains(reports.SelectMany(one => one.StateHashes?.Keys ?? []).CountBy(at => at), at => at.Value > 1);
    }

    [Fact]
    public async Task A_member_with_other_data_is_reported_unasked_under_authentication_and_stops_serving()
    {
        using var folder = new TemporaryDirectory();
        await Cluster.RunAsync(1, async source =>
        {
            var node = await source.LeaderAsync();
            foreach (var value in (string[])["right", "wrong"])
            {
                await node.PutAsync("key", value);
                await RunAsync("snapshot", "save", folder.At(value), $"--endpoints={node.ClientUrl}");
            }
        });
        using var cluster = new Cluster(3, null, []);
        var odd = cluster.Nodes[2];
        await RestoreAsync(odd, "wrong");
        Directory.Move(odd.DataDir, folder.At("other"));
        await Task.WhenAll(cluster.Nodes.Select(node => RestoreAsync(node, "right")));
        Directory.Delete($"{odd.DataDir}/snap", recursive: true);
        Directory.Move(folder.At("other/snap"), $"{odd.DataDir}/snap");

        cluster.Nodes.ToList().ForEach(node => node.Start());
        await cluster.SettledAsync();
        using var client = new KvorumClient(cluster.Nodes[0].ClientUrl);
        await client.Auth.AddUserAsync("root", "secret");
        await client.Auth.EnableAsync();

        foreach (var node in cluster.Nodes)
        {
            var metric = $$"""{code="state-differs",severity="{{(node == odd ? "broken" : "weak")}}",member="n3"} 1""";
            await Wait.UntilAsync("the finding", 6 * Wait.Usual, () => node.Log.Contains("state-differs: n3 does"));
            Assert.Contains(metric, (await node.SendAsync(HttpMethod.Get, "/metrics")).Body);
            Assert.Equal(node == odd ? 503 : 200, (await node.SendAsync(HttpMethod.Get, "/readyz")).Status);
        }

        Task RestoreAsync(ClusterNode node, string file) =>
            RunAsync(["import", folder.At(file), .. node.Arguments.Skip(2)]);
    }

    private static async Task RunAsync(params string[] arguments)
    {
        using var command = await KvorumProcess.RunAsync(arguments);
        Assert.True(command.ExitCode == 0, command.Errors);
    }

    /// <returns>The last statuses.</returns>
    private static Task<NodeReport[]> CompareDuringAsync(Cluster cluster, Task work) => Wait.ForAsync(
        "the end of the step", 4 * Wait.Usual, async () =>
        {
            var responses = await Task.WhenAll(cluster.Running.Select(node => node.SendAsync(HttpMethod.Get, "/")));
            var reports = responses.Where(one => one.Status == 200)
                .Select(one => NodeReport.Parse(null, Encoding.UTF8.GetBytes(one.Body))).ToArray();
            Assert.Empty(reports.SelectMany(own => ReplicaFindings.Of(own, reports.Except([own]))));
            Assert.All(cluster.Nodes, node => Assert.DoesNotContain("state-differs", node.Log));
            if (!work.IsCompleted)
            {
                return null;
            }

            await work;
            return reports;
        },
        TimeSpan.FromMilliseconds(50));
}

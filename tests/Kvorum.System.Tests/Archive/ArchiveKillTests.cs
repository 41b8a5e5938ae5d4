using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Kv;
using Kvorum.Server.Backup.Replay;
using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests.Archive;

[Collection(nameof(KillTests))]
public sealed class ArchiveKillTests : IDisposable
{
    private const int Revisions = 100;

    private readonly TemporaryDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Random_revisions_restore_to_the_hashes_that_the_cluster_had() => KillLeadersAsync(kills: 3);

    [Fact]
    [Trait("Campaign", "long")]
    public Task Random_revisions_restore_after_many_leader_kills() => KillLeadersAsync(kills: 25);

    [Fact]
    [Trait("Campaign", "sample")]
    public Task The_loss_of_every_disk_costs_at_most_two_seconds_of_writes() => Cluster.RunAsync(
        3,
        async cluster =>
        {
            using var archive = ArchiveSource.Open(_folder.Path, keyPath: null, timeline: null);
            var leader = await cluster.LeaderAsync();
            await archive.ReachesAsync(1);
            var (clock, acknowledged) = (Stopwatch.StartNew(), new ConcurrentQueue<(string Key, TimeSpan At)>());
            var writer = Task.Run(async () =>
            {
                for (var i = 0; leader.IsRunning; i++)
                {
                    if ((await leader.SendAsync(HttpMethod.Put, $"/v1/kv/k{i}", "value")).Status == 204)
                    {
                        acknowledged.Enqueue(($"k{i}", clock.Elapsed));
                    }
                }
            });
            var end = TimeSpan.FromSeconds(3 + Random.Shared.NextDouble());
            await Wait.UntilAsync("a late write", Wait.Usual, () => acknowledged.Any(one => one.At > end));

            cluster.Nodes.OrderBy(node => node != leader).ToList().ForEach(node => node.Kill());
            await writer;
            cluster.Nodes.ToList().ForEach(node => node.WipeDirectory());

            var lost = archive.At(new PointInTime(), state =>
            {
                using var view = state.OpenView();
                return acknowledged.Where(one => !view.TryGet(Encoding.UTF8.GetBytes(one.Key), view.Revision, out _))
                    .ToList();
            });
            Assert.Equal(acknowledged.TakeLast(lost.Count), lost);
            var seconds = lost is [var first, ..] ? (acknowledged.Last().At - first.At).TotalSeconds : 0;
            TestContext.Current.TestOutputHelper?.WriteLine($"Lost {lost.Count} writes of {seconds:F2} s.");
            Assert.InRange(seconds, 0, 2);
        },
        "--archive", _folder.Path);

    private static async Task SampleAsync(ClusterNode node, Dictionary<ulong, (long, string)> states)
    {
        if (await node.SendAsync(HttpMethod.Get, "/") is (200, var body)
            && JsonNode.Parse(body)?["status"] is { } status)
        {
            states[(ulong)status["state_hash_index"]!] = ((long)status["revision"]!, $"{status["state_hash"]}");
        }
    }

    /// <summary>Writes once the node has caught up, and waits until the archive's log has that write.</summary>
    private static async Task ArchiveAWriteAsync(ClusterNode node, ArchiveSource archive)
    {
        await Wait.UntilAsync($"{node.Name} to be ready", Wait.Usual, async () =>
            (await node.SendAsync(HttpMethod.Get, "/readyz")).Status == 200);
        using var client = new KvorumClient(node.ClientUrl);
        var revision = await client.PutAsync("mark", "");
        await Wait.UntilAsync($"the log of revision {revision}", Wait.Usual, () =>
            archive.Survey(default)[0].Timeline.Tip(default)?.File.Revision >= revision);
    }

    /// <summary>The nodes' statuses give the state hashes, and HashKV those of the keys and their history.</summary>
    private Task KillLeadersAsync(int kills) => Cluster.RunAsync(
        3,
        async cluster =>
        {
            using var archive = ArchiveSource.Open(_folder.Path, keyPath: null, timeline: null);
            await archive.ReachesAsync(1);
            var load = Load.Start(cluster, writers: 2);
            var states = new Dictionary<ulong, (long Revision, string Hash)>();
            for (var round = 0; round <= kills; round++)
            {
                await Wait.UntilAsync("more states", 2 * Wait.Usual, async () =>
                {
                    await SampleAsync(cluster.Nodes[Random.Shared.Next(3)], states);
                    return states.Count >= (round + 1) * 35;
                });
                if (round < kills)
                {
                    var leader = await cluster.LeaderAsync();
                    leader.Kill();
                    await load.MoreAsync(10);
                    leader.Start();

                    // The node may catch up from a snapshot. If it led before the archive had passed that snapshot, it
                    // would lack the log between them, and record a gap.
                    await ArchiveAWriteAsync(leader, archive);
                }
            }

            await load.StopAsync();
            await cluster.ConvergeAsync();

            // A full backup is a period of its own until the log has reached it.
            await ArchiveAWriteAsync(await cluster.LeaderAsync(), archive);
            Assert.Single(Assert.Single(archive.Survey(default)).Periods);
            var compared = 0;
            foreach (var (index, (revision, hash)) in states.Where(one => one.Value.Revision > 1).Shuffle())
            {
                var restored = archive.At(new PointInTime(revision), state =>
                {
                    using var view = state.OpenView();
                    return (state.Index, state.StateHash, Keys: new HashQuery(0).Execute(view, default).Hash);
                });
                var (_, body) = await cluster.Nodes[0]
                    .SendAsync(HttpMethod.Post, "/v3/maintenance/hashkv", $$"""{"revision":{{revision}}}""");
                Assert.Equal($"{JsonNode.Parse(body)?["hash"]}", $"{restored.Keys}");

                // A no-op or a repeated request changes the state hash, but not the revision.
                Assert.True(restored.Index != index || $"{restored.StateHash:x16}" == hash, $"Revision {revision}.");
                if (restored.Index == index && ++compared == Revisions)
                {
                    break;
                }
            }

            Assert.Equal(Revisions, compared);
        },
        "--archive", _folder.Path, "--archive-full-interval=3s", "--snapshot-count=300", "--trailing-entries=100");
}

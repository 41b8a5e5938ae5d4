using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Doctor;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Archive.ArchivingNode;

namespace Kvorum.Server.Tests.Archive;

public sealed class FollowerCheckTests : IAsyncDisposable
{
    private readonly ArchiveRig _rig = new();
    private readonly TestCluster _cluster = new(2);

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _rig.DisposeAsync();
    }

    [Fact]
    public async Task A_follower_reports_each_wrong_set_up_within_a_minute_and_nothing_else()
    {
        var (leader, server) = await StartAsync();
        ArchiveRig.Copy(_rig.Root, _rig.Folder.At("stale"));
        var (key, readOnly) = (ArchiveRig.Key(1), _rig.Attach(server, key: ArchiveRig.Key(1)));
        var (right, keeping) = (_rig.Attach(server, key: key), _rig.Attach(server, key: key));
        (readOnly.MayWrite, keeping.MayDelete) = (false, false);
        await File.WriteAllTextAsync(_rig.Folder.At("file"), "", Cancel);
        (ArchivingNode Node, string Code, string Advice)[] wrong =
        [
            (_rig.Attach(server, _rig.Folder.At("empty"), key), "archive-not-shared", "the same --archive,"),
            (_rig.Attach(server, _rig.Folder.At("stale"), key), "archive-not-shared", "the same --archive,"),
            (_rig.Attach(server, _rig.Folder.At("file"), key), "archive-unusable", "Move that file"),
            (_rig.Attach(server, key: ArchiveRig.Key(2)), "archive-unusable", "the same key"),
            (_rig.Attach(server), "archive-unusable", "the same key"),
            (readOnly, "archive-unusable", "permissions"),
        ];
        ArchivingNode[] all = [leader, right, keeping, .. wrong.Select(one => one.Node)];

        for (var look = 0; look < 8; look++)
        {
            _rig.Look(1, all);
            Assert.Empty(leader.Codes.Concat(right.Codes).Concat(keeping.Codes));
            Assert.All(wrong, one => Assert.Equal(look == 0 ? [] : [one.Code], one.Node.Codes));
        }

        Assert.All(wrong, one => Assert.Contains(one.Advice, one.Node.Findings.Single().ToDo));
        Assert.Single(leader.Timeline.Markers(Cancel), name => name.StartsWith("probe", StringComparison.Ordinal));

        // A mount drops, a disk becomes read-only, and another mount arrives.
        (keeping.Root, right.MayWrite, wrong[0].Node.Root) = (_rig.Folder.At("empty"), false, _rig.Root);
        _rig.Look(4, all);
        Assert.Equal(["archive-not-shared", "archive-unusable"], keeping.Codes.Concat(right.Codes));
        Assert.Empty(wrong[0].Node.Codes);
    }

    [Fact]
    public async Task An_idle_cluster_makes_few_requests()
    {
        var (leader, server) = await StartAsync();
        var follower = _rig.Attach(server, key: ArchiveRig.Key(1));
        _rig.Look(2, leader, follower);
        var before = (Leader: leader.Requests, Follower: follower.Requests);

        for (var step = 0; step < 150; step++)
        {
            _rig.Pass(TimeSpan.FromMilliseconds(400), leader, follower);
        }

        Assert.InRange(leader.Requests - before.Leader, 30, 75);
        Assert.InRange(follower.Requests - before.Follower, 6, 12);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_leader_continues_the_timeline_or_says_that_it_cannot(bool isShared)
    {
        var (leader, server) = await StartAsync();
        var timeline = leader.Timeline.Name;
        var next = _rig.Attach(server, isShared ? _rig.Root : _rig.Folder.At("own"), ArchiveRig.Key(1));
        _rig.Look(2, leader, next);

        await _cluster.LeadAsync(server.Node);
        await Wait.UntilAsync("the handover", Wait.Usual, () =>
            server.Node.Status.Role is NodeRole.Leader && leader.Server.Node.Status.Leader == server.Node.Status.Node);
        _rig.Look(2, next, leader);

        Assert.Equal(isShared, next.Timeline.Name == timeline);
        Assert.Equal(isShared ? [] : ["archive-not-shared"], leader.Codes.Concat(next.Codes));
        Assert.Equal(isShared, !next.Warnings.Any(line => line.Contains("former leader", StringComparison.Ordinal)));
    }

    [Fact]
    public void Doctor_does_not_blame_followers_for_a_leader_that_cannot_write()
    {
        var follower = new ArchiveStatus("s3://b/", false, null, null, 0, null, 0, 0) { IsUnshared = true };
        var leader = new ArchiveStatus("s3://b/", true, null, null, 0, $"{ArchiveFindings.NoTls}.", 1, 0);
        NodeReport[] nodes = [new() { Name = "n1", Archive = leader }, new() { Name = "n2", Archive = follower }];

        var finding =
            Assert.Single(Diagnosis.Merge([.. nodes.Select(Checkup.Of).SelectMany(ArchiveFindings.Of)], nodes));

        Assert.Equal("archive-failed", finding.Code);
        Assert.Contains("AWS_CA_BUNDLE", finding.ToDo);
    }

    /// <summary>The election timeout is long, because these tests need the leader to stay.</summary>
    private async Task<(ArchivingNode Leader, KvorumServer Follower)> StartAsync()
    {
        foreach (var (node, seconds) in new[] { (2, 30), (1, 3) })
        {
            await _cluster.StartAsync(_cluster.Options(node) with { ElectionTimeout = TimeSpan.FromSeconds(seconds) });
        }

        await Wait.UntilAsync(
            "a leader", Wait.Usual, () => _cluster.Servers.All(server => server.Node.Status.Leader is not null));
        var servers = _cluster.Servers.OrderBy(server => server.Node.Status.Role is NodeRole.Leader).ToList();
        var leader = _rig.Attach(servers[1], key: ArchiveRig.Key(1));
        await leader.PutAsync();
        return (leader, servers[0]);
    }
}

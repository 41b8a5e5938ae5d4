using System.Security.Cryptography;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Security;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>Old machines, copied disks and copied settings never add up to a second cluster unnoticed.</summary>
public sealed class ReplacedClusterTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("force", false)]
    [InlineData("force", true)]
    [InlineData("restore", false)]
    [InlineData("restore with another token", false)]
    [InlineData("restore without members, as from an archive", false)]
    [InlineData("restore on a machine whose clock is behind", false)]
    public async Task Former_members_stop_keep_their_data_and_stay_stopped(string way, bool hasTls)
    {
        using var certificates = hasTls ? new TestCertificates() : null;
        await using var cluster = new TestCluster(3, certificates);
        var backup = await WriteAndStopAsync(cluster);
        var options = way == "force" ? cluster.Options(1) with { ForcesNewCluster = true } : Alone(cluster, 1, way);
        if (way != "force")
        {
            EtcdImport.Run(options, backup);
        }

        if (way.EndsWith("archive", StringComparison.Ordinal))
        {
            ForgetMembers(options);
        }

        if (way.EndsWith("behind", StringComparison.Ordinal))
        {
            (MemberMetadata.Load(options.DataPath)! with { Created = DateTimeOffset.UnixEpoch }).Save(options.DataPath);
        }

        var survivor = await StartReadyAsync(cluster, options);
        foreach (var node in (int[])[2, 3])
        {
            var former = await cluster.StartAsync(cluster.Options(node));
            var message = await former.Removed.WaitAsync(TestNode.Patience, Cancel);
            Assert.Contains("was replaced", message, StringComparison.Ordinal);
            Assert.Equal(503, (await cluster.GetAsync(node, "/v1/kv/key?consistency=local")).Status);
            await former.StopAsync();
        }

        // A supervisor starts them while the new cluster is down. Then the operator takes the replacement back.
        await survivor.StopAsync();
        foreach (var former in ((int[])[2, 3]).Select(cluster.Options))
        {
            var refusal = await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(former));
            Assert.Contains("was replaced", refusal.Message, StringComparison.Ordinal);
            File.Delete(Path.Combine(former.DataPath, "replaced.txt"));
            await cluster.StartAsync(former);
        }

        Assert.Equal("value", await cluster.GetUntilAsync(2, "/v1/kv/key", 200));
    }

    [Fact]
    public async Task Removed_members_that_return_together_stop()
    {
        await using var cluster = new TestCluster(3);
        await WriteAndStopAsync(cluster);
        ServerOptions[] images =
        [
            .. ((int[])[2, 3]).Select(cluster.Options).Select(one => one with { DataPath = $"{one.DataPath}.image" }),
        ];
        Array.ForEach(images, image => RestartedNodeTests.Copy(image.DataPath[..^".image".Length], image.DataPath));
        await cluster.StartAllAsync();
        var servers = cluster.Servers[^3..];
        await Task.WhenAll(((int[])[1, 2, 3]).Select(node => cluster.GetUntilAsync(node, "/readyz", 200)));
        await cluster.LeadAsync(servers[0].Node);
        foreach (var server in servers[1..])
        {
            var change = new MemberChange(MemberChangeKind.Remove, server.Node.Status.Node, null);
            await servers[0].Node.ChangeMembersAsync(change, isDryRun: false, TestNode.Patience, Cancel);
            await server.Removed.WaitAsync(TestNode.Patience, Cancel);
            await server.StopAsync();
        }

        var returned = await Task.WhenAll(images.Select(cluster.StartAsync));

        var messages = await Task.WhenAll(returned.Select(one => one.Removed)).WaitAsync(TestNode.Patience, Cancel);
        Assert.All(messages, message => Assert.Contains("was removed", message, StringComparison.Ordinal));
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("a restore that never formed")]
    [InlineData("a new empty cluster")]
    [InlineData("another cluster's backup")]
    [InlineData("another authority")]
    public async Task What_has_replaced_nothing_stops_nobody(string stranger)
    {
        using TestCertificates ours = new(), theirs = new();
        await using var cluster = new TestCluster(3, stranger == "another authority" ? ours : null);
        var backup = await WriteAndStopAsync(cluster);
        await using var unrelated = new TestCluster(3);
        backup = stranger == "another cluster's backup" ? await WriteAndStopAsync(unrelated) : backup;
        var options = stranger == "a restore that never formed"
            ? cluster.Options(1) with { DataPath = $"{cluster.Options(1).DataPath}.new" }
            : Alone(cluster, 1, "");
        options = stranger == "another authority" ? options with { PeerTls = theirs.Issue("n1") } : options;
        if (stranger != "a new empty cluster")
        {
            EtcdImport.Run(options, backup);
        }

        await cluster.StartAsync(options);
        await cluster.GetUntilAsync(1, stranger == "a restore that never formed" ? "/livez" : "/readyz", 200);
        await AssertUndisturbedAsync(cluster, stranger == "another authority" ? "certificate" : "(code 3,");
    }

    [Fact]
    public async Task A_copy_stops_nobody_when_its_address_is_entered_by_mistake()
    {
        await using TestCluster cluster = new(3), staging = new(1);
        EtcdImport.Run(staging.Options(1), await WriteAndStopAsync(cluster));
        await StartReadyAsync(staging, staging.Options(1));
        var second = await cluster.StartAsync(cluster.Options(2));
        var third = await StartReadyAsync(cluster, cluster.Options(3));
        var first = ServerIdentity.NodeId(cluster.Options(1).InitialClusterToken, "n1");
        var address = new MemberAddress(first, "n1", $"http://127.0.0.1:{staging.PeerPort(1)}", []);

        await third.Node.ChangeMembersAsync(
            new MemberChange(MemberChangeKind.Update, first, address), isDryRun: false, TestNode.Patience, Cancel);

        await cluster.Logs.WaitForAsync("(code 3,");
        await third.Node.PutTextAsync("after", "value", Cancel);
        Assert.False(second.Removed.IsCompleted || third.Removed.IsCompleted);
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_removed_member_that_is_forced_at_once_does_not_stop_the_leader(int removed)
    {
        await using var cluster = new TestCluster(3);
        var servers = await Task.WhenAll(((int[])[1, 2, 3]).Select(node => cluster.StartAsync(
            cluster.Options(node) with
            {
                // The leader calls a removed member for 20 heartbeats.
                HeartbeatInterval = TimeSpan.FromMilliseconds(200),
                ElectionTimeout = TimeSpan.FromSeconds(2),
            })));
        await Task.WhenAll(((int[])[1, 2, 3]).Select(node => cluster.GetUntilAsync(node, "/readyz", 200)));
        var (leader, id) = (servers[0], servers[removed - 1].Node.Status.Node);
        await cluster.LeadAsync(leader.Node);
        await servers[removed - 1].StopAsync();
        await leader.Node.ChangeMembersAsync(
            new MemberChange(MemberChangeKind.Remove, id, null), isDryRun: false, TestNode.Patience, Cancel);

        await StartReadyAsync(cluster, cluster.Options(removed) with { ForcesNewCluster = true });

        await TestSupport.Wait.UntilAsync(
            "the leader's last call", TestNode.Patience, () => leader.Transport.PeerUrlOf(id) is null);
        Assert.DoesNotContain(cluster.Logs.Messages, line => line.Contains("was replaced by"));
        await leader.Node.PutTextAsync("after", "value", Cancel);
    }

    [Fact]
    public async Task An_old_disk_of_a_restored_cluster_stops_nobody_without_a_leader()
    {
        await using var cluster = new TestCluster(3);
        var backup = await WriteAndStopAsync(cluster);
        ServerOptions[] restored =
        [
            .. ((int[])[1, 2, 3]).Select(cluster.Options).Select(one => one with { DataPath = $"{one.DataPath}.new" }),
        ];
        Array.ForEach(restored, options => EtcdImport.Run(options, backup));
        var servers = await Task.WhenAll(restored.Select(cluster.StartAsync));
        await cluster.SettledAsync();
        await Task.WhenAll(servers.Select(server => server.StopAsync()));

        await cluster.StartAsync(restored[0] with { RequestTimeout = TimeSpan.FromMilliseconds(200) });

        await AssertUndisturbedAsync(cluster, "(code 11,");
    }

    [Theory]
    [InlineData("force")]
    [InlineData("restore")]
    [InlineData("restore from an archive, with the usual settings")]
    [InlineData("restore from an archive, with --join")]
    public async Task A_node_does_not_take_its_place_in_a_working_cluster(string way)
    {
        await using var cluster = new TestCluster(3);
        var backup = await WriteAndStopAsync(cluster);
        var options = way == "force" ? cluster.Options(1) with { ForcesNewCluster = true } : Alone(cluster, 1, way);
        if (way != "force")
        {
            EtcdImport.Run(options, backup);
        }

        if (way.Contains("archive", StringComparison.Ordinal))
        {
            ForgetMembers(options);
            options = way.EndsWith("join", StringComparison.Ordinal)
                ? options with { JoinUrls = [cluster.Url(2, "/")] }
                : cluster.Options(1) with { DataPath = options.DataPath };
        }

        var majority = await StartMajorityAsync(cluster);

        var refusal = await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(options));

        Assert.Matches("still has a leader.* To rejoin .*--ignore-running-cluster", refusal.Message);

        // Its supervisor keeps trying, and succeeds during a power cut. That replaces nothing.
        await Task.WhenAll(majority.Select(server => server.StopAsync()));
        await StartReadyAsync(cluster, options);
        await AssertUndisturbedAsync(cluster, "(code 3,");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_refused_node_replaces_its_cluster_as_the_refusal_says(bool isSupervised)
    {
        await using var cluster = new TestCluster(3);
        var options = Alone(cluster, 1, "");
        EtcdImport.Run(options, await WriteAndStopAsync(cluster));
        var majority = await StartMajorityAsync(cluster);
        var refusal = await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(options));
        Assert.Contains("stop all its members and delete split-clusters", refusal.Message, StringComparison.Ordinal);

        await Task.WhenAll(majority.Select(server => server.StopAsync()));
        var retried = isSupervised ? await StartReadyAsync(cluster, options) : null;
        File.Delete(Path.Combine(options.DataPath, "split-clusters"));
        _ = retried ?? await StartReadyAsync(cluster, options);

        await AssertReplacedAsync(cluster, 2, 3);
    }

    [Fact]
    public async Task A_restored_node_waits_for_its_peers_while_they_are_restored_one_by_one()
    {
        await using var cluster = new TestCluster(3);
        var backup = await WriteAndStopAsync(cluster);
        var majority = await StartMajorityAsync(cluster);

        var restored = await RestoreAsync(1);

        await cluster.Logs.WaitForAsync("Problem restore-waits: n1");
        await majority[0].Node.PutTextAsync("key", "later", Cancel);
        Assert.DoesNotContain(majority.Append(restored), server => server.Removed.IsCompleted);
        foreach (var node in (int[])[2, 3])
        {
            await majority[node - 2].StopAsync();
            await RestoreAsync(node);
        }

        Assert.Equal("value", await cluster.GetUntilAsync(1, "/v1/kv/key", 200));

        Task<KvorumServer> RestoreAsync(int node)
        {
            var options = cluster.Options(node) with { DataPath = $"{cluster.Options(node).DataPath}.new" };
            EtcdImport.Run(options, backup);
            return cluster.StartAsync(options);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_lone_restore_stops_the_members_in_its_settings_only_when_told_to(bool ignoresThem)
    {
        await using var cluster = new TestCluster(3);
        var alone = Alone(cluster, 1, "");
        EtcdImport.Run(alone, await WriteAndStopAsync(cluster));

        await StartReadyAsync(
            cluster, cluster.Options(1) with { DataPath = alone.DataPath, IgnoresRunningCluster = ignoresThem });

        Assert.Equal(!ignoresThem, cluster.Logs.Messages.Any(line => line.Contains("restored as a cluster of one")));
        await (ignoresThem ? AssertReplacedAsync(cluster, 2, 3) : AssertUndisturbedAsync(cluster, "(code 3,"));
    }

    [Fact]
    public async Task A_backup_whose_member_had_a_wildcard_address_starts()
    {
        await using var cluster = new TestCluster(3);
        var options = Alone(cluster, 1, "");
        EtcdImport.Run(options, await WriteAndStopAsync(cluster));
        var former = ServerMember.Of("n1", 1, $"http://0.0.0.0:{cluster.PeerPort(2)}");
        MemberMetadata.Load(options.DataPath)!.WithFormerMembers([former]).Save(options.DataPath);

        await StartReadyAsync(cluster, options);

        Assert.Equal("value", await cluster.GetUntilAsync(1, "/v1/kv/key", 200));
    }

    [Fact]
    public async Task A_member_whose_force_was_refused_stays_and_can_be_forced_later()
    {
        await using var cluster = new TestCluster(3);
        await WriteAndStopAsync(cluster);
        var majority = await StartMajorityAsync(cluster);
        var forced = cluster.Options(1) with { ForcesNewCluster = true };
        await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(forced));

        var member = await StartReadyAsync(cluster, cluster.Options(1));

        Assert.Equal(majority[0].Node.Status.ClusterId, member.Node.Status.ClusterId);
        await Task.WhenAll(majority.Append(member).Select(server => server.StopAsync()));
        await StartReadyAsync(cluster, forced);
        await AssertReplacedAsync(cluster, 2, 3);
    }

    [Fact]
    public async Task A_majority_that_has_kept_working_goes_on_also_after_its_restart()
    {
        await using var cluster = new TestCluster(3);
        var options = Alone(cluster, 1, "");
        EtcdImport.Run(options, await WriteAndStopAsync(cluster));
        ForgetMembers(options); // So it asks nobody, like a node that is cut off.
        var majority = await StartMajorityAsync(cluster);

        await StartReadyAsync(cluster, options);

        await Wait.UntilAsync("the record of the split", Wait.Usual, () => File.Exists(
            Path.Combine(cluster.Options(2).DataPath, SplitRecord.FileName)));
        await majority[0].Node.PutTextAsync("during", "value", Cancel);
        Assert.DoesNotContain(majority, server => server.Removed.IsCompleted);
        await Task.WhenAll(majority.Select(server => server.StopAsync()));

        // The member that has the record speaks for one that lacks it.
        File.Delete(Path.Combine(cluster.Options(3).DataPath, SplitRecord.FileName));
        await AssertUndisturbedAsync(cluster, "(code 11,");
    }

    /// <summary>The backup is older than the third member's address, and an archive names no member at all.</summary>
    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("joined", false)]
    [InlineData("joined", true)]
    [InlineData("moved", false)]
    [InlineData("moved", true)]
    public async Task A_member_that_has_joined_or_moved_can_replace_its_cluster(string history, bool isArchive)
    {
        await using TestCluster cluster = new(3), other = new(1);
        var backup = await WriteAndStopAsync(cluster);
        var name = history == "joined" ? "n4" : "n1";
        var there = other.Options(1);
        var alone = there with { Name = name, InitialCluster = [new(name, there.ListenPeerUrls[0])] };
        var servers = await StartMajorityAsync(cluster);
        var third = await cluster.StartAsync(history == "joined"
            ? alone with { JoinUrls = [cluster.Url(2, "/")] }
            : alone with { DataPath = cluster.Options(1).DataPath });
        foreach (var node in (int[])[2, 3])
        {
            await cluster.GetUntilAsync(node, "/v1/members", text => MembersReport.Parse(Encoding.UTF8.GetBytes(text))
                .Find(name) is { Kind: "voter", IsConnected: true } member
                && member.PeerUrl == $"http://127.0.0.1:{other.PeerPort(1)}");
        }

        await Task.WhenAll(servers.Append(third).Select(server => server.StopAsync()));
        var restored = alone with { DataPath = $"{alone.DataPath}.new" };
        EtcdImport.Run(restored, backup);
        if (isArchive)
        {
            ForgetMembers(restored);
        }

        await other.StartAsync(restored);
        await other.GetUntilAsync(1, "/readyz", 200);

        await AssertReplacedAsync(cluster, 2, 3);
    }

    [Fact]
    public async Task Of_a_clone_and_its_original_the_later_one_stops()
    {
        await using TestCluster cluster = new(3), other = new(1);
        await WriteAndStopAsync(cluster);
        RestartedNodeTests.Copy(cluster.Options(1).DataPath, other.Options(1).DataPath);
        var majority = await StartMajorityAsync(cluster);
        var clone = await StartReadyAsync(other, other.Options(1));
        await Wait.UntilAsync("connections to the clone", Wait.Usual, () => majority.All(
            server => server.Transport.PeerUrlOf(clone.Node.Status.Node)?.Port == other.PeerPort(1)
                && server.Transport.ConnectedCount == 2));

        var original = await cluster.StartAsync(cluster.Options(1));

        Assert.Contains("is already running", await original.Removed.WaitAsync(TestNode.Patience, Cancel));
        await majority[0].StopAsync();
        await other.GetUntilAsync(1, "/v1/kv/key", 200); // It needs the clone's vote.
        Assert.False(clone.Removed.IsCompleted);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_node_that_is_told_to_run_beside_its_cluster_and_that_cluster_report_each_other()
    {
        await using var cluster = new TestCluster(3);
        await WriteAndStopAsync(cluster);
        var majority = await StartMajorityAsync(cluster);

        await cluster.StartAsync(cluster.Options(1) with { ForcesNewCluster = true, IgnoresRunningCluster = true });

        await cluster.Logs.WaitForAsync("Problem split-cluster: n1 at");
        await cluster.Logs.WaitForAsync("Problem split-cluster: n2 at");
        Assert.DoesNotContain(majority, server => server.Removed.IsCompleted);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Clusters_that_were_forced_separately_report_each_other()
    {
        await using var cluster = new TestCluster(3);
        await WriteAndStopAsync(cluster);
        await cluster.StartAsync(cluster.Options(1) with { ForcesNewCluster = true });
        await cluster.StartAsync(cluster.Options(2) with { ForcesNewCluster = true });

        await cluster.Logs.WaitForAsync("Problem split-cluster: n1 at");
        await cluster.Logs.WaitForAsync("Problem split-cluster: n2 at");
    }

    [Theory]
    [InlineData("disk under another name")]
    [InlineData("disk and settings")]
    [InlineData("settings")]
    public async Task A_copy_of_a_running_member_is_refused(string copied)
    {
        await using TestCluster cluster = new(3), other = new(1);
        await WriteAndStopAsync(cluster);
        var copy = cluster.Options(2) with
        {
            DataPath = other.Options(1).DataPath,
            ListenClientUrls = other.Options(1).ListenClientUrls,
            ListenPeerUrls = other.Options(1).ListenPeerUrls,
        };
        if (copied != "settings")
        {
            RestartedNodeTests.Copy(cluster.Options(2).DataPath, copy.DataPath);
        }

        await cluster.StartAsync(cluster.Options(2));
        copy = copied == "disk under another name" ? other.Options(1) with
        {
            Name = "n4",
            InitialCluster = [new("n4", copy.ListenPeerUrls[0])],
        } : copy;

        var refusal = await Assert.ThrowsAsync<IOException>(() => other.StartAsync(copy));

        Assert.Contains("n2 of cluster", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("is already running", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_copy_of_a_lone_node_runs_beside_it()
    {
        await using TestCluster cluster = new(1), other = new(1);
        await (await StartReadyAsync(cluster, cluster.Options(1))).StopAsync();
        RestartedNodeTests.Copy(cluster.Options(1).DataPath, other.Options(1).DataPath);
        var source = await cluster.StartAsync(cluster.Options(1));

        var copy = await StartReadyAsync(other, other.Options(1));

        Assert.Equal(source.Node.Status.Node, copy.Node.Status.Node);
    }

    private static ServerOptions Alone(TestCluster cluster, int node, string way) => cluster.Options(node) with
    {
        DataPath = $"{cluster.Options(node).DataPath}.new",
        InitialCluster = [cluster.Options(node).InitialCluster[node - 1]],
        InitialClusterToken = way.EndsWith("token", StringComparison.Ordinal)
            ? "other"
            : cluster.Options(node).InitialClusterToken,
    };

    private static async Task<KvorumServer> StartReadyAsync(TestCluster cluster, ServerOptions options)
    {
        var server = await cluster.StartAsync(options);
        await cluster.GetUntilAsync(options.Name[^1] - '0', "/readyz", 200);
        return server;
    }

    private static void ForgetMembers(ServerOptions options) =>
        MemberMetadata.Load(options.DataPath)!.WithFormerMembers([]).Save(options.DataPath);

    internal static async Task<KvorumServer[]> StartMajorityAsync(TestCluster cluster)
    {
        var servers = await Task.WhenAll(((int[])[2, 3]).Select(cluster.Options).Select(cluster.StartAsync));
        await Task.WhenAll(((int[])[2, 3]).Select(node => cluster.GetUntilAsync(node, "/v1/kv/key", 200)));
        return servers;
    }

    private static async Task AssertReplacedAsync(TestCluster cluster, params int[] nodes)
    {
        var returned = await Task.WhenAll(nodes.Select(cluster.Options).Select(cluster.StartAsync));
        var messages = await Task.WhenAll(returned.Select(one => one.Removed)).WaitAsync(TestNode.Patience, Cancel);
        Assert.All(messages, message => Assert.Contains("was replaced", message, StringComparison.Ordinal));
    }

    /// <summary>The second and third member serve, although the first one's address has refused them.</summary>
    private static async Task AssertUndisturbedAsync(TestCluster cluster, string refusal)
    {
        using var logs = new RecordingLoggers();
        await using var second = await KvorumServer.StartAsync(cluster.Options(2), logs, Cancel);
        var third = await StartReadyAsync(cluster, cluster.Options(3));
        await logs.WaitForAsync(refusal);
        await Task.WhenAll(((int[])[2, 3]).Select(node => cluster.GetUntilAsync(node, "/v1/kv/key", 200)));
        await second.Node.PutTextAsync("after", "value", Cancel);
        Assert.False(second.Removed.IsCompleted || third.Removed.IsCompleted);
    }

    /// <returns>The path of a backup.</returns>
    internal static async Task<string> WriteAndStopAsync(TestCluster cluster)
    {
        await cluster.StartAllAsync();
        var servers = cluster.Servers[^3..];
        await cluster.GetUntilAsync(1, "/readyz", 200);
        await servers[0].Node.PutTextAsync("key", "value", Cancel);
        await cluster.GetUntilAsync(2, "/v1/kv/key", 200);
        await cluster.GetUntilAsync(3, "/v1/kv/key", 200);

        // A member can apply a write that only the other two have stored, and a stop drops what it has not synced.
        var written = servers[0].Node.Marks.Last.Index;
        await Wait.UntilAsync(
            "the write on every disk", Wait.Usual, () => servers.All(one => one.Node.TermAt(written) is not null));
        var path = $"{cluster.Options(1).DataPath}.db";
        using (var snapshot = await LiveSnapshot.TakeAsync(
            servers[0].Context, () => servers[0].Node.CaptureAsync(Cancel), NullLogger.Instance, Cancel))
        {
            var bytes = snapshot.Read().SelectMany(part => part.ToArray()).ToArray();
            await File.WriteAllBytesAsync(path, [.. bytes, .. SHA256.HashData(bytes)], Cancel);
        }

        await Task.WhenAll(servers.Select(server => server.StopAsync()));
        return path;
    }
}

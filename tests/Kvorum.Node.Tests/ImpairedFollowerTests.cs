using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>A follower that cannot keep up sends its callers elsewhere, and still renews their leases.</summary>
public sealed class ImpairedFollowerTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_full_follower_refuses_before_forwarding_and_recovers_without_a_restart()
    {
        await using var cluster = new TestCluster(3);
        var (leader, follower, disk) = await StartAsync(cluster);
        disk.Full = ".wal";
        await FallBehindAsync(leader, follower);

        var refusal = await Assert.ThrowsAsync<NodeImpairedException>(() => TestCluster.PutAsync(follower, "no", "1"));
        Assert.Equal((Impairment.DiskFull, true), (refusal.Impairment, refusal.IsSafeToRetry));
        await Assert.ThrowsAsync<NodeImpairedException>(() => TestCluster.GetAsync(follower, "old"));
        Assert.Equal("1", await TestCluster.GetAsync(follower, "old", Consistency.Local));

        disk.Full = null;
        await TestCluster.UntilAsync("the recovery", () => follower.Status.Impairment is Impairment.None);
        await TestCluster.PutAsync(follower, "yes", "1");
        Assert.Null(await TestCluster.GetAsync(follower, "no"));
    }

    [Fact]
    public async Task A_hung_sync_is_published_while_it_hangs_and_ends_the_waiting()
    {
        await using var cluster = new TestCluster(
            3, options => options with { ImpairedAfter = TimeSpan.FromSeconds(1), InflightMessagesMax = 1 });
        var (leader, follower, disk) = await StartAsync(cluster);
        disk.HangSyncs();
        try
        {
            for (var i = 0; i < 3; i++)
            {
                await TestCluster.PutAsync(leader, "more than one message holds", new string('x', 100_000));
            }

            var forever = TimeSpan.FromHours(1);
            var write = follower.ProposeAsync(TestCluster.PutOf("a", "1"), forever, Cancel);
            var read = follower.ReadAsync(new RangeQuery("a"u8.ToArray(), default), default, forever, Cancel);
            await Assert.ThrowsAsync<NodeImpairedException>(() => read.WaitAsync(TestCluster.Patience, Cancel));
            var failure = await Assert.ThrowsAnyAsync<KvorumException>(
                () => write.WaitAsync(TestCluster.Patience, Cancel));
            await TestCluster.PutAsync(leader, "commits a forwarded write", "1");
            Assert.Equal(failure.IsSafeToRetry, await TestCluster.GetAsync(leader, "a") is null);
            await TestCluster.UntilAsync("the ages in the status", () => follower.Status is
            {
                Impairment: Impairment.DiskHung, IsRefusing: true, SyncAge.TotalSeconds: > 1, BehindAge.Ticks: > 0,
            });
        }
        finally
        {
            disk.LetSyncsGo();
        }

        await TestCluster.UntilAsync("the recovery", () => follower.Status.Impairment is Impairment.None);
    }

    [Fact]
    public async Task A_follower_that_applies_nothing_answers_renewals_with_the_leaders_result()
    {
        await using var cluster = new TestCluster(3);
        var (leader, follower, disk) = await StartAsync(cluster);
        await ProposeAsync(leader, new LeaseGrant(1, 600));
        await ProposeAsync(leader, new LeaseGrant(2, 600));
        await cluster.ConvergedAsync();
        disk.Full = ".wal";
        await FallBehindAsync(leader, follower);
        await ProposeAsync(leader, new LeaseRevoke(2));

        var renewed = await ProposeAsync(follower, new LeaseRenew(1));
        Assert.Equal((CommandStatus.Ok, 600), (renewed.Status, renewed.Count));
        Assert.Equal(CommandStatus.LeaseNotFound, (await ProposeAsync(follower, new LeaseRenew(2))).Status);
    }

    [Fact]
    public async Task A_renewal_that_waits_when_the_follower_begins_to_lag_is_answered()
    {
        await using var cluster = new TestCluster(3);
        var (leader, follower, _) = await StartAsync(cluster);
        await ProposeAsync(leader, new LeaseGrant(1, 600));
        using var release = new ManualResetEventSlim();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stall = follower.AskApplierAsync(
            _ => entered.TrySetResult() && release.Wait(2 * TestCluster.Patience), Cancel);
        await entered.Task;
        try
        {
            Assert.Equal(600, (await ProposeAsync(follower, new LeaseRenew(1))).Count);
        }
        finally
        {
            release.Set();
            await stall;
        }
    }

    [Fact]
    public async Task Before_the_upgrade_is_finalized_a_full_follower_forwards_renewals()
    {
        await using var cluster = new TestCluster(
            3, options => options with { SupportedVersion = ClusterVersion.Migration });
        var (leader, follower, disk) = await StartAsync(cluster);
        await ProposeAsync(leader, new LeaseGrant(1, 600));
        await cluster.ConvergedAsync();
        disk.Full = ".wal";
        await FallBehindAsync(leader, follower);
        var last = leader.Status.LastLogIndex;
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => ProposeAsync(follower, new LeaseRenew(1)));
        await TestCluster.UntilAsync("the renewal in the log", () => leader.Status.AppliedIndex > last);
    }

    [Fact]
    public async Task A_leader_that_applies_nothing_answers_renewals_also_for_its_followers()
    {
        await using var cluster = new TestCluster(
            3, options => options with { ImpairedAfter = TimeSpan.FromSeconds(1) });
        var (leader, follower, disk) = await StartAsync(cluster);
        await ProposeAsync(leader, new LeaseGrant(1, 600));
        disk.Full = ".wal";
        await FallBehindAsync(leader, follower);
        using var release = new ManualResetEventSlim();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stall = leader.AskApplierAsync(
            _ => entered.TrySetResult() && release.Wait(2 * TestCluster.Patience), Cancel);
        await entered.Task;
        var put = ProposeAsync(leader, TestCluster.PutOf("waits", "1"));
        try
        {
            await TestCluster.UntilAsync("refusals", () => leader.Status.IsRefusing);
            Assert.Equal(600, (await ProposeAsync(leader, new LeaseRenew(1))).Count);
            Assert.Equal(600, (await ProposeAsync(follower, new LeaseRenew(1))).Count);
        }
        finally
        {
            release.Set();
            await Task.WhenAll(stall, put);
        }
    }

    [Fact]
    public async Task A_relayed_renewal_is_judged_by_the_permissions_on_the_leader()
    {
        await using var cluster = new TestCluster(3);
        var (leader, follower, disk) = await StartAsync(cluster);
        await ProposeAsync(leader, new LeaseGrant(1, 600));
        await ProposeAsync(leader, TestCluster.PutOf("leased", "1") with { Lease = 1 });
        var grant = new AuthChange(AuthAction.GrantRole) { User = "bob", Role = "root" };
        await ProposeAsync(leader, new AuthChange(AuthAction.AddUser) { User = "bob" });
        await ProposeAsync(leader, grant);
        await AuthTests.EnableAsync(leader);
        await cluster.ConvergedAsync();
        disk.Full = ".wal";
        var put = TestCluster.PutOf("k", "v") with { Identity = AuthIdentity.Trusted };
        await ProposeAsync(leader, put);
        await TestCluster.UntilAsync("a full disk", () => follower.Status.Impairment is Impairment.DiskFull);

        var renewal = new LeaseRenew(1) { Identity = new("bob", leader.Auth.Revision) };
        Assert.Equal(600, (await ProposeAsync(follower, renewal)).Count);
        await ProposeAsync(leader, grant with { Action = AuthAction.RevokeRole, Identity = AuthIdentity.Trusted });
        Assert.Equal(CommandStatus.PermissionDenied, (await ProposeAsync(follower, renewal)).Status);
        Assert.Equal(CommandStatus.UserEmpty, (await ProposeAsync(follower, new LeaseRenew(1))).Status);
    }

    [Fact]
    public void Renewal_frames_have_the_specified_bytes()
    {
        var request = new RenewalFrame(0x0102, new LeaseRenew(7));
        var response = new RenewalFrame(0x0102, null, new CommandResult(CommandStatus.Ok, 9, 600));
        Assert.Equal(
            "FC18" + "0201000000000000" + "010800" + "0700000000000000", Convert.ToHexString(request.Encode()));
        Assert.Equal(
            "FC19" + "0201000000000000" + "00" + "0900000000000000" + "5802000000000000",
            Convert.ToHexString(response.Encode()));
        foreach (var frame in (RenewalFrame[])[request, response])
        {
            var bytes = frame.Encode();
            Assert.Equal(frame, RenewalFrame.Decode(bytes));
            Assert.All(
                Enumerable.Range(0, bytes.Length), cut => Assert.Null(RenewalFrame.Decode(bytes.AsMemory(0, cut))));
        }

        var revoke = request.Encode();
        revoke[11] = (byte)CommandKind.LeaseRevoke;
        Assert.Null(RenewalFrame.Decode(revoke));
    }

    private static Task<CommandResult> ProposeAsync(KvorumNode node, Command command) =>
        node.ProposeAsync(command, TestCluster.Patience, Cancel);

    private static async Task<(KvorumNode Leader, KvorumNode Follower, UnwellDisk Disk)> StartAsync(TestCluster cluster)
    {
        for (var node = 1UL; node <= 3; node++)
        {
            cluster.Disks[node] = new UnwellDisk { IsCopyOnWrite = true };
            cluster.Start(node);
        }

        var (leader, follower) = (await cluster.LeaderAsync(), await cluster.FollowerAsync());
        await TestCluster.UntilAsync(
            "the cluster version", () => follower.Status.ClusterVersion == follower.Status.SupportedVersion);
        await TestCluster.PutAsync(leader, "old", "1");
        await cluster.ConvergedAsync();
        return (leader, follower, (UnwellDisk)cluster.Disks[follower.Status.Node]);
    }

    private static async Task FallBehindAsync(KvorumNode leader, KvorumNode follower)
    {
        await TestCluster.PutAsync(leader, "blocks the log", "1");
        await TestCluster.UntilAsync("a full disk", () => follower.Status.Impairment is Impairment.DiskFull);
        await TestCluster.PutAsync(leader, "is dropped", "1");
        await TestCluster.UntilAsync("refusals", () => follower.Status.IsRefusing);
    }
}

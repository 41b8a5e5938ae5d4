using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>After a linearizable read, a follower's status has the current members.</summary>
public sealed class StatusAfterReadTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task When_the_change_arrives_in_the_log()
    {
        await using var cluster = await TestCluster.StartAsync(
            3, options => options with { TickInterval = TimeSpan.FromMilliseconds(20) });
        var (leader, follower) = (await cluster.LeaderAsync(), await cluster.FollowerAsync());
        for (var node = 4UL; node < 10; node++)
        {
            await ChangeAsync(leader, MemberTests.Add(node));
            Assert.Equal($"1 2 3 {node}", await MembersAfterReadAsync(follower));

            await ChangeAsync(leader, new MemberChange(MemberChangeKind.Remove, node, null));
            Assert.Equal("1 2 3", await MembersAfterReadAsync(follower));
        }
    }

    [Fact]
    public async Task When_the_change_arrives_in_a_snapshot()
    {
        var install = new SlowInstall();
        await using var cluster = await TestCluster.StartAsync(
            3, options => options with { TrailingEntries = 0, Observer = install });
        var behind = (await cluster.FollowerAsync()).Status.Node;
        await cluster.StopAsync(behind);
        var leader = await cluster.LeaderAsync();
        await ChangeAsync(leader, MemberTests.Add(4));
        await TestCluster.PutAsync(leader, "k", "v");
        var changed = leader.Status.LastLogIndex;
        using var limit = new CancellationTokenSource(TestCluster.Patience);
        while (leader.Status.LogStartIndex < changed) // The log is kept for a peer that was heard a moment ago.
        {
            await TestCluster.PutAsync(leader, "k", "v");
            await leader.TakeSnapshotAsync(limit.Token);
        }

        await leader.TakeSnapshotAsync(Cancel); // The read needs nothing after it.
        cluster.Start(behind);
        var members = MembersAfterReadAsync(cluster[behind]);
        install.Read.SetResult((cluster[behind], members));

        Assert.Equal("1 2 3 4", await members);
        Assert.Equal(1, cluster[behind].Metrics.SnapshotsInstalled);
    }

    private static Task<MemberChangePlan> ChangeAsync(KvorumNode node, MemberChange change) =>
        node.ChangeMembersAsync(change, isDryRun: false, TestCluster.Patience, Cancel);

    private static async Task<string> MembersAfterReadAsync(KvorumNode node)
    {
        await TestCluster.GetAsync(node, "k");
        return string.Join(' ', node.Status.Members.Select(member => member.Node));
    }

    /// <summary>Holds the install until the read is confirmed, then gives the read time to overtake it.</summary>
    private sealed class SlowInstall : ReplicaObserver
    {
        public TaskCompletionSource<(KvorumNode Node, Task Members)> Read { get; } = new();

        public override void Restored(SnapshotDescriptor snapshot, ulong stateHash) => SpinWait.SpinUntil(
            () => Read.Task.IsCompleted && Volatile.Read(ref Read.Task.Result.Node.Metrics.ReadsConfirmed) > 0,
            TestCluster.Patience);

        public override void Stepped(RaftNode raft, Input input, Effects effects)
        {
            if (input is SnapshotInstalled)
            {
                SpinWait.SpinUntil(() => Read.Task.Result.Members.IsCompleted, TimeSpan.FromMilliseconds(100));
            }
        }

        public override void Started(RaftNode raft, KvMachine machine, RecoveredState recovered)
        {
        }

        public override void Synced(WriteId last)
        {
        }

        public override void Applied(
            ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
        {
        }
    }
}

using System.Collections.Concurrent;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>A node that copies keys which were written before authentication was enabled.</summary>
public sealed class AuthCatchUpTests
{
    private const int ValueBytes = 700_000;

    [Theory]
    [InlineData("joins", false)]
    [InlineData("joins", true)]
    [InlineData("was wiped", false)]
    [InlineData("was wiped", true)]
    [InlineData("was away", false)]
    [InlineData("was away", true)]
    public async Task It_never_takes_the_copied_keys_for_unprotected(string how, bool fromSnapshot)
    {
        var (node, observer) = (how == "joins" ? 4UL : 3UL, new OpenStates());
        await using var cluster = await TestCluster.StartAsync(3, options => options with
        {
            TrailingEntries = 0,
            Observer = options.Node == node && observer.IsArmed ? observer : null,
        });
        await cluster.ConvergedAsync();
        await (how == "joins" ? Task.CompletedTask : cluster.StopAsync(node));
        var leader = await cluster.LeaderAsync();
        await FillAsync(leader);
        var filled = leader.Status.LastLogIndex;
        using var limit = new CancellationTokenSource(TestCluster.Patience);
        foreach (var running in fromSnapshot ? cluster.Nodes : [])
        {
            while (running.Status.LogStartIndex <= filled) // A leader keeps its log for a peer that it has just heard.
            {
                await TestCluster.PutAsync(leader, "k", "v");
                await running.TakeSnapshotAsync(limit.Token);
            }
        }

        await FillAsync(leader);
        await AuthTests.EnableAsync(leader);

        observer.IsArmed = true;
        if (how == "was wiped")
        {
            Directory.Delete(cluster.PathOf(node), recursive: true);
        }

        (how == "joins" ? cluster.Join : (Action<ulong>)cluster.Start)(node);
        observer.Node.SetResult(cluster[node]);
        if (how == "joins")
        {
            var change = new MemberChange(MemberChangeKind.Add, node, new(node, "n4", "http://n4:1", []));
            await leader.ChangeMembersAsync(change, false, TestCluster.Patience, TestContext.Current.CancellationToken);
        }

        await TestCluster.UntilAsync(
            "the rules", () => cluster[node] is { StartState.IsAuthKnown: true, Auth.IsEnabled: true });
        Assert.Equal(fromSnapshot, cluster[node].Metrics.SnapshotsInstalled > 0);
        Assert.NotEmpty(observer.WasKnown);
        Assert.DoesNotContain(true, observer.WasKnown);
    }

    [Fact]
    public async Task Once_readmitted_a_wiped_node_restarts_and_backs_up_without_a_quorum()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await TestCluster.PutAsync(await cluster.LeaderAsync(), "a", "1");
        await cluster.ConvergedAsync();
        await cluster.StopAsync(3);
        Directory.Delete(cluster.PathOf(3), recursive: true);
        cluster.Start(3);
        await cluster.ConvergedAsync();
        await cluster.VotesAsync(3);
        await cluster.ConvergedAsync();
        for (var node = 1UL; node <= 3; node++)
        {
            await cluster.StopAsync(node);
        }

        cluster.Start(3);
        Assert.True(cluster[3].StartState.IsAuthKnown);
        using var capture = await cluster[3].CaptureAsync(TestContext.Current.CancellationToken);
    }

    /// <summary>More than one message carries.</summary>
    private static async Task FillAsync(KvorumNode leader)
    {
        for (var i = 0; i < 4; i++)
        {
            await TestCluster.PutAsync(leader, $"secret {i}", new string('v', ValueBytes));
        }
    }

    /// <summary>Looks at every published state that has keys but no authentication.</summary>
    private sealed class OpenStates : ReplicaObserver
    {
        public bool IsArmed { get; set; }

        public TaskCompletionSource<KvorumNode> Node { get; } = new();

        public ConcurrentBag<bool> WasKnown { get; } = [];

        public override void Started(RaftNode raft, KvMachine machine, RecoveredState recovered)
        {
        }

        public override void Synced(WriteId last)
        {
        }

        public override void Stepped(RaftNode raft, Input input, Effects effects)
        {
            // The applier may take keys and rules in one batch, so look before it gets the keys, too.
            if (effects.Apply.Any(entry => entry.Payload.Length > ValueBytes))
            {
                Look(hasKeys: true);
            }
        }

        public override void Applied(
            ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash) => Look(false);

        public override void Restored(SnapshotDescriptor snapshot, ulong stateHash) => Look(false);

        private void Look(bool hasKeys)
        {
            var node = Node.Task.Result;
            var isKnown = node.StartState.IsAuthKnown;
            if ((hasKeys || node.Revision > 1) && !node.Auth.IsEnabled)
            {
                WasKnown.Add(isKnown);
            }
        }
    }
}

using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>
/// New directories under known names may be wiped ones: before the first election of a cluster each voter has met all
/// the others, so that no emptier history begins while those that know better are away.
/// </summary>
public sealed class NewDirectoryTests
{
    [Fact]
    public async Task A_new_cluster_elects_nobody_before_every_voter_was_met_once()
    {
        await using var cluster = new TestCluster(3);
        cluster.Start(1);
        cluster.Start(2);
        await TestCluster.UntilAsync("nodes 1 and 2 wait for node 3 alone", () => cluster.Nodes.All(node =>
            node.Status is { MayVote: false, NoVoteReason: { } reason }
            && reason.EndsWith("Waiting for: 3.", StringComparison.Ordinal)));
        Assert.All(cluster.Nodes, node => Assert.Null(node.Status.Leader));

        cluster.Start(3);
        var leader = await cluster.LeaderAsync();
        await TestCluster.PutAsync(leader, "k", "v");
        Assert.All(cluster.Nodes, node => Assert.Null(node.Status.NoVoteReason));
    }

    /// <summary>What such a cluster begins with is no entry that a leader sent.</summary>
    [Fact]
    public async Task A_cluster_that_begins_with_a_state_elects_nobody_before_every_voter_was_met_once()
    {
        await using var cluster = new TestCluster(3);
        for (var node = 1UL; node <= 3; node++)
        {
            using var state = new InitialState();
            state.Put("k"u8, "v"u8, new RowHeader(new Revision(2, 0), 2, 1, Lease: 0, IsTombstone: false));
            using var capture = state.Capture(revision: 2, compactedRevision: 0);
            using var directory = InitialDirectory.Open(cluster.OptionsOf(node));
            directory.Write(capture);
        }

        cluster.Start(1);
        cluster.Start(2);
        await TestCluster.UntilAsync("nodes 1 and 2 wait for node 3 alone", () => cluster.Nodes.All(node =>
            node.Status is { MayVote: false, AwaitedVoters: [3], NoVoteReason: { } reason }
            && reason.EndsWith("Waiting for: 3.", StringComparison.Ordinal)));
        Assert.All(cluster.Nodes, node => Assert.Null(node.Status.Leader));

        cluster.Start(3);
        var leader = await cluster.LeaderAsync();
        Assert.Equal("v", await TestCluster.GetAsync(leader, "k"));

        // Who joins later has nothing, and gets the state, too.
        cluster.Join(4);
        var joining = new MemberChange(
            MemberChangeKind.Add, 4, new MemberAddress(4, "n4", "http://n4", []), StaysLearner: false);
        await leader.ChangeMembersAsync(
            joining, isDryRun: false, TestCluster.Patience, TestContext.Current.CancellationToken);
        await cluster.VotesAsync(4);
        await cluster.ConvergedAsync();
        Assert.Equal("v", await TestCluster.GetAsync(cluster[4], "k", Consistency.Local));
    }

    [Fact]
    public async Task Voters_that_have_met_elect_a_leader_without_the_others_from_then_on()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var follower = (await cluster.FollowerAsync()).Status.Node;
        foreach (var node in new[] { 1UL, 2UL, 3UL })
        {
            await cluster.StopAsync(node);
        }

        foreach (var node in new[] { 1UL, 2UL, 3UL }.Where(node => node != follower))
        {
            cluster.Start(node);
        }

        await TestCluster.PutAsync(await cluster.LeaderAsync(), "k", "v");
    }

    [Fact]
    public async Task A_majority_with_wiped_directories_serves_nobody_and_says_why()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await TestCluster.PutAsync(await cluster.LeaderAsync(), "k", "v");
        await cluster.ConvergedAsync();
        foreach (var node in new[] { 1UL, 2UL, 3UL })
        {
            await cluster.StopAsync(node);
        }

        foreach (var node in new[] { 1UL, 2UL })
        {
            Directory.Delete(cluster.PathOf(node), recursive: true);
            cluster.Start(node);
        }

        await TestCluster.UntilAsync("both wait for the third", () => cluster.Nodes.All(node =>
            node.Status.NoVoteReason?.EndsWith("Waiting for: 3.", StringComparison.Ordinal) == true));
        cluster.Start(3);
        await TestCluster.UntilAsync("the third says what they were", () => new[] { 1UL, 2UL }.All(node =>
            cluster[node].Status.NoVoteReason?.Contains("another directory", StringComparison.Ordinal) == true));
        Assert.All(cluster.Nodes, node => Assert.Null(node.Status.Leader));
        Assert.True(cluster[3].Status is { MayVote: true, LastLogIndex: > 1 });

        // Nobody forgets it by starting again.
        await cluster.StopAsync(1);
        cluster.Start(1);
        var status = cluster[1].Status;
        Assert.False(status.MayVote);
        Assert.Contains("another directory", status.NoVoteReason!, StringComparison.Ordinal);
    }
}

namespace Kvorum.Raft.Tests;

/// <summary>The virtual milliseconds from a leader's failure to its successor's first commit.</summary>
[Trait("Campaign", "sample")]
public sealed class ElectionTimeTests(ITestOutputHelper output)
{
    private const int Runs = 300;

    [Theory]
    [InlineData(3, 1, 2_000)]
    [InlineData(5, 1, 2_000)]
    [InlineData(3, 300, 3_500)]
    [InlineData(5, 300, 3_500)]
    public void A_silent_leader_costs_one_election(int voters, int roundTrip, int limit) => Check(limit, seed =>
    {
        var cluster = new TimedCluster(seed, voters, roundTrip, sync: 1);
        cluster.Leader.IsFrozen = true;
        return cluster.RunUntilNewLeaderCommits();
    });

    [Theory]
    [InlineData(3, 1, 60)]
    [InlineData(3, 100, 600)]
    [InlineData(5, 100, 600)]
    [InlineData(3, 300, 2_700)]
    public void A_killed_leader_costs_a_few_syncs(int voters, int sync, int limit) => Check(limit, seed =>
    {
        var cluster = new TimedCluster(seed, voters, roundTrip: 1, sync);
        cluster.Kill(cluster.Leader);
        return cluster.RunUntilNewLeaderCommits();
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_winner_of_ties_on_a_one_way_link_does_not_hold_up_the_others(bool sends) => Check(3_500, seed =>
    {
        var cluster = new TimedCluster(seed, voters: 5, roundTrip: 300, sync: 1);
        cluster.LastFollower.Sends = sends;
        cluster.LastFollower.Receives = !sends;
        cluster.Leader.IsFrozen = true;
        return cluster.RunUntilNewLeaderCommits();
    });

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void Refusals_of_an_early_candidate_cost_no_further_timeout(int voters) => Check(2_000, seed =>
    {
        var cluster = new TimedCluster(seed, voters, roundTrip: 1, sync: 1);
        cluster.LastFollower.Receives = false;
        cluster.Run(400);
        cluster.LastFollower.Receives = true;
        cluster.Leader.IsFrozen = true;
        return cluster.RunUntilNewLeaderCommits();
    });

    [Fact]
    public void Voters_do_not_wait_for_a_candidate_that_was_killed() => Check(200, seed =>
    {
        var cluster = new TimedCluster(seed, voters: 5, roundTrip: 1, sync: 1);
        var term = cluster.Leader.Raft.Term;
        cluster.Kill(cluster.Leader);
        var voting = cluster.RunUntil(() => cluster.Machines.Count(one => one.Raft.Term > term) > 1);
        cluster.Kill(cluster.Machines.First(one => one.Raft.Role is Role.Candidate));
        return voting + cluster.RunUntilNewLeaderCommits();
    });

    [Fact]
    public void A_node_of_priority_0_rarely_wins_a_tie()
    {
        var wins = Enumerable.Range(0, Runs).Count(seed =>
        {
            var cluster = new TimedCluster(seed, voters: 3, roundTrip: 300, sync: 1, lastCampaignsLate: true);
            cluster.Leader.IsFrozen = true;
            cluster.RunUntilNewLeaderCommits();
            return cluster.Leader == cluster.Machines[^1];
        });

        Assert.InRange(wins, 0, Runs * 3 / 100);
    }

    [Fact]
    public void A_pause_below_the_timeout_elects_nobody() => Assert.All(Enumerable.Range(0, Runs), seed =>
    {
        var cluster = new TimedCluster(seed, voters: 3, roundTrip: 1, sync: 1);
        var (leader, term) = (cluster.Leader, cluster.Leader.Raft.Term);
        leader.IsFrozen = true;
        cluster.Run(800);
        leader.IsFrozen = false;
        cluster.Run(1_000);
        Assert.Equal(term, cluster.Leader.Raft.Term);
    });

    /// <param name="limit">For the 99th percentile.</param>
    private void Check(int limit, Func<int, double> run)
    {
        var times = Enumerable.Range(0, Runs).Select(run).Order().ToList();
        output.WriteLine($"median {times[Runs / 2]:F0} ms, 99th percentile {times[Runs * 99 / 100]:F0} ms");
        Assert.InRange(times[Runs * 99 / 100], 0, limit);
    }
}

using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class JoinProgressTests
{
    private readonly JoinProgress _join = new(heartbeatTicks: 10);

    [Fact]
    public void A_follower_asks_once_per_heartbeat_until_it_has_a_read_index()
    {
        Assert.False(_join.Tick(1, hasLeader: false));
        Assert.Equal([2, 12, 22], Enumerable.Range(2, 25).Where(now => _join.Tick(now, hasLeader: true)));

        _join.OnReadIndex(new LogIndex(7));

        Assert.False(_join.Tick(100, hasLeader: true));
    }

    [Fact]
    public void A_follower_joins_once_it_has_applied_its_first_read_index()
    {
        Assert.False(Describe(NodeRole.Follower, applied: 6).HasJoined);
        _join.OnReadIndex(new LogIndex(7));
        _join.OnReadIndex(new LogIndex(9));

        Assert.False(Describe(NodeRole.Follower, applied: 6).HasJoined);
        Assert.True(Describe(NodeRole.Follower, applied: 7).HasJoined);
    }

    [Fact]
    public void A_node_that_has_led_has_joined_and_asks_nothing()
    {
        Assert.True(Describe(NodeRole.Leader, applied: 0).HasJoined);

        Assert.True(Describe(NodeRole.Follower, applied: 0).HasJoined);
        Assert.False(_join.Tick(1, hasLeader: true));
    }

    private NodeStatus Describe(NodeRole role, ulong applied) =>
        _join.Describe(Activator.CreateInstance<NodeStatus>() with { Role = role, AppliedIndex = applied });
}

using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class WarmUpProgressTests
{
    private readonly WarmUpProgress _warmUp = new(heartbeatTicks: 10);

    [Fact]
    public void A_follower_asks_once_per_heartbeat_until_it_has_a_read_index()
    {
        Assert.False(_warmUp.Tick(1, hasLeader: false));
        Assert.Equal([2, 12, 22], Enumerable.Range(2, 25).Where(now => _warmUp.Tick(now, hasLeader: true)));

        _warmUp.OnReadIndex(new LogIndex(7));

        Assert.False(_warmUp.Tick(100, hasLeader: true));
    }

    [Fact]
    public void A_follower_is_warm_once_it_has_applied_its_first_read_index()
    {
        Assert.False(Describe(NodeRole.Follower, applied: 6).IsWarm);
        _warmUp.OnReadIndex(new LogIndex(7));
        _warmUp.OnReadIndex(new LogIndex(9));

        Assert.False(Describe(NodeRole.Follower, applied: 6).IsWarm);
        Assert.True(Describe(NodeRole.Follower, applied: 7).IsWarm);
    }

    [Fact]
    public void A_node_that_has_led_is_warm_and_asks_nothing()
    {
        Assert.True(Describe(NodeRole.Leader, applied: 0).IsWarm);

        Assert.True(Describe(NodeRole.Follower, applied: 0).IsWarm);
        Assert.False(_warmUp.Tick(1, hasLeader: true));
    }

    private NodeStatus Describe(NodeRole role, ulong applied) =>
        _warmUp.Describe(Activator.CreateInstance<NodeStatus>() with { Role = role, AppliedIndex = applied });
}

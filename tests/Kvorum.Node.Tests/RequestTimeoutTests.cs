using Kvorum.Kv;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Node.Tests;

/// <summary>Three nodes run on the test's thread and clock, so a busy machine cannot change the result.</summary>
[Trait("Leadership", "unstable")]
public sealed class RequestTimeoutTests : IAsyncDisposable
{
    private const int ShortTimeoutTicks = 50;

    private readonly TestCluster _cluster = new(3);
    private readonly HandExecutor _executor = new();
    private readonly TestClock _clock = new();
    private readonly KvorumNode[] _nodes;

    public RequestTimeoutTests() => _nodes = [Open(1), Open(2), Open(3)];

    private TimeSpan TickInterval => _cluster.OptionsOf(1).TickInterval;

    /// <summary>With the long timeout, a new term can fail the request first.</summary>
    public static MatrixTheoryData<bool, string, int> Requests =>
        new([true, false], ["write", "read"], [ShortTimeoutTicks, 400]);

    [Theory]
    [MemberData(nameof(Requests))]
    public async Task A_node_that_has_just_lost_the_majority_fails_a_request_by_its_timeout(
        bool isLeader, string kind, int timeoutTicks)
    {
        Assert.True(TickUntil(2_000, () => _nodes.All(node => node.Status is { Leader: not null, HasQuorum: true })));
        var role = isLeader ? NodeRole.Leader : NodeRole.Follower;
        var isolated = _nodes.First(node => node.Status.Role == role);
        _cluster.Network.Silence(isolated.Status.Node);

        var (timeout, cancel) = (timeoutTicks * TickInterval, TestContext.Current.CancellationToken);
        Task request = kind == "write"
            ? isolated.ProposeAsync(TestCluster.PutOf("key", "value"), timeout, CancellationToken.None)
            : isolated.ReadAsync(
                new RangeQuery("key"u8.ToArray(), default), Consistency.Linearizable, timeout, CancellationToken.None);

        Assert.False(TickUntil(ShortTimeoutTicks, () => request.IsCompleted));

        // A deadline is rounded up to the next tick. The clock then stands still, so no later deadline is reached.
        TickUntil(timeoutTicks - ShortTimeoutTicks + 1, () => request.IsCompleted);
        await Assert.ThrowsAnyAsync<KvorumException>(() => request.WaitAsync(TestCluster.Patience, cancel));
    }

    [Fact]
    public void A_leader_whose_connections_break_is_replaced_within_half_an_election_timeout()
    {
        Assert.True(TickUntil(2_000, () => _nodes.All(node => node.Status.ClusterVersion == ClusterVersion.Latest)));
        var old = _nodes.Single(node => node.Status.Role is NodeRole.Leader).Status;

        _cluster.Network.Isolate(old.Node);

        Assert.True(TickUntil(_cluster.OptionsOf(1).ElectionTicks / 2, () => _nodes.Any(node =>
            node.Status.Term > old.Term && node.Status.AppliedIndex > old.LastLogIndex)));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.StopAsync(TimeSpan.Zero);
        }

        await _cluster.DisposeAsync();
    }

    private KvorumNode Open(ulong node) => KvorumNode.Open(
        _cluster.OptionsOf(node), _cluster.Network.PortOf(node), new MemoryDisk(), _executor, _clock, seed: node,
        newIncarnation: node, NullLoggerFactory.Instance);

    private bool TickUntil(int ticksMax, Func<bool> condition)
    {
        for (var tick = 0; tick < ticksMax && !condition(); tick++)
        {
            _clock.Advance(TickInterval);
            _executor.WakeTickers();
            _executor.Run();
        }

        return condition();
    }
}

using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class SilentEndpointTests(ClusterFixture nodes)
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_short_wait_gets_a_free_lock_behind_two_silent_endpoints(bool isWarm, bool requestsArrive)
    {
        using var silent = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        using var healthy = new FrozenLink(nodes.Cluster.Nodes[1].ClientUrl);
        var clock = new HedgeClock();
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [silent.Url, silent.Url, healthy.Url],
            PingInterval = Wait.Usual,
            Time = clock,
        });
        var contender = new DistributedLock(client, $"silent/{isWarm}-{requestsArrive}");
        if (isWarm)
        {
            await using var first = await contender.TryAcquireAsync(TimeSpan.FromMilliseconds(100));
            Assert.Equal(0, healthy.Connections);
        }

        (requestsArrive ? (Action)silent.DropResponses : silent.Freeze)();
        clock.IsWaiting = false;
        var acquiring = contender.TryAcquireAsync(TimeSpan.FromMilliseconds(100));
        await Wait.UntilAsync("the first attempt", Wait.Usual, () => clock.IsWaiting);
        clock.Advance(HedgedAttempt.Delay);

        await using var held = await acquiring.WaitAsync(Wait.Usual);
        Assert.NotNull(held);
        silent.Cut();
    }

    private sealed class HedgeClock : FakeTimeProvider
    {
        public volatile bool IsWaiting;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            if (dueTime == HedgedAttempt.Delay)
            {
                IsWaiting = true;
            }

            return timer;
        }
    }
}

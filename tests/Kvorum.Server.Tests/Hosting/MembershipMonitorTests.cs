using Kvorum.Server.Tests.Health;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Hosting;

public sealed class MembershipMonitorTests
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>A peer may not know a new member yet, and a new leader may overwrite a removal.</summary>
    [Theory]
    [InlineData("a peer", 12)]
    [InlineData("its log", 4)]
    public async Task A_node_does_not_stop_for_a_removal_that_passes(string source, int harmlessLooks)
    {
        var (time, node, isRemoved) = (new TestClock { HoldsTimers = true }, new FakeKvorum(), false);
        var options = FakeKvorum.Options with { InitialCluster = [new("n1", FakeKvorum.Options.ListenPeerUrls[0])] };
        var watch = new MembershipMonitor(
            node, options, () => isRemoved && source is "a peer" ? ["n2"] : [], NullLogger.Instance, time);
        var running = watch.RunAsync(TestContext.Current.CancellationToken);
        var wake = await time.NextTimerAsync(Interval);
        bool[] episode = [false, .. Enumerable.Repeat(true, harmlessLooks)];
        foreach (var look in episode.Concat(episode))
        {
            isRemoved = look;
            node.Status = FakeKvorum.Leading with { IsRemoved = look && source is "its log" };
            time.Advance(Interval);
            wake();
            wake = await time.NextTimerAsync(Interval);
            Assert.False(watch.Removed.IsCompleted);
        }

        time.Advance(Interval);
        wake();
        await running.WaitAsync(Wait.Usual, TestContext.Current.CancellationToken);
        Assert.Contains(MembershipMonitor.RemovedText, await watch.Removed, StringComparison.Ordinal);
    }
}

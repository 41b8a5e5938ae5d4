namespace Kvorum.Client.Tests;

/// <summary>How a call divides its time, decided without clock or network.</summary>
public sealed class FailoverStepTests
{
    /// <summary>
    /// Two nodes answer at once that they know no leader, the third one hangs: it was the leader. By the time it is
    /// given up another one leads, and must still be asked.
    /// </summary>
    [Fact]
    public void A_node_that_hangs_at_the_end_of_a_round_leaves_time_for_another_round()
    {
        var timeout = TimeSpan.FromSeconds(5);
        var failover = new Failover(endpoints: 3, timeout, first: 1);
        var elapsed = TimeSpan.Zero;
        for (var i = 0; i < 2; i++)
        {
            Assert.Equal(FailoverAction.Ask, failover.Next(elapsed).Action);
            failover.Ended(AttemptOutcome.Unknown, isWrite: true);
            elapsed += TimeSpan.FromMilliseconds(800);
        }

        var hung = failover.Next(elapsed);
        Assert.Equal(0, hung.Endpoint);
        elapsed += hung.Limit;
        failover.Ended(AttemptOutcome.Unknown, isWrite: true);
        var pause = failover.Next(elapsed);
        Assert.Equal(FailoverAction.Pause, pause.Action);
        elapsed += pause.Limit;

        var next = failover.Next(elapsed);
        Assert.Equal((FailoverAction.Ask, 1), (next.Action, next.Endpoint));
        Assert.InRange(timeout - elapsed, TimeSpan.FromSeconds(1), timeout);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(7)]
    public void The_attempt_after_a_hung_node_has_time_for_five_round_trips_of_300_ms(int endpoints)
    {
        var failover = new Failover(endpoints, TimeSpan.FromSeconds(5));
        var hung = failover.Next(TimeSpan.Zero).Limit;
        Assert.InRange(hung.TotalMilliseconds, 1500, 2000);
        Assert.InRange(failover.Next(hung).Limit.TotalMilliseconds, 1500, 2000);
    }
}

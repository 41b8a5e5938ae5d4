using Kvorum.Server.Security;

namespace Kvorum.Server.Tests.Peers;

/// <summary>Who knocks without end does not fill the log.</summary>
public sealed class LogThrottleTests
{
    private readonly TestClock _time = new();
    private readonly LogThrottle _reasons;

    public LogThrottleTests() => _reasons = new LogThrottle(_time);

    [Fact]
    public void Reasons_that_take_turns_are_told_once_in_half_a_minute()
    {
        var told = 0;
        for (var second = 0; second < 60; second++)
        {
            told += _reasons.IsWorthLogging(second % 2 == 0 ? "no route" : "no answer") ? 1 : 0;
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(4, told);
    }

    [Fact]
    public void Ever_new_reasons_are_told_up_to_a_number()
    {
        var told = Enumerable.Range(0, 1_000).Count(i => _reasons.IsWorthLogging($"a certificate for CN={i}"));
        Assert.Equal(LogThrottle.ReasonsMax, told);
        _time.Advance(TimeSpan.FromSeconds(30));
        Assert.True(_reasons.IsWorthLogging("a certificate for CN=1"));
    }

    [Fact]
    public void What_fails_again_after_it_worked_is_news()
    {
        Assert.True(_reasons.IsWorthLogging("no route"));
        Assert.False(_reasons.IsWorthLogging("no route"));
        _reasons.Forget();
        Assert.True(_reasons.IsWorthLogging("no route"));
    }
}

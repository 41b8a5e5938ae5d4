namespace Kvorum.Node.Tests;

public sealed class TickClockTests
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(10);

    private readonly TestClock _time = new();
    private readonly TickClock _clock;

    public TickClockTests() => _clock = new TickClock(_time, Interval);

    [Fact]
    public void Leases_of_a_starved_process_lose_only_its_first_two_pauses()
    {
        for (var round = 0; round < 100; round++)
        {
            Run(2);
            Pause(48);
        }

        Assert.Equal((100 * (2 + 48)) - (2 * (48 - TickClock.TicksMax)), _clock.Elapsed);
    }

    [Fact]
    public void A_jump_of_the_clock_does_not_count_even_among_short_pauses()
    {
        Pause(5);
        Pause(5);
        var before = _clock.Elapsed;
        Pause(100_000);
        Assert.Equal(before + 10, _clock.Elapsed);
    }

    [Fact]
    public void Pauses_far_apart_do_not_count()
    {
        for (var round = 0; round < 5; round++)
        {
            Pause(1_000);
            Run(TickClock.SeriesTicks + 1);
        }

        Assert.Equal(5 * (TickClock.TicksMax + TickClock.SeriesTicks + 1), _clock.Elapsed);
    }

    [Fact]
    public void A_renewal_applied_before_the_replica_wakes_is_timed_after_the_pause()
    {
        Pause(500);
        Pause(500);
        _time.Advance(500 * Interval);
        var applied = _clock.Elapsed;
        _clock.TakeTicks();
        Assert.Equal(applied, _clock.Elapsed);
    }

    private void Pause(int ticks)
    {
        _time.Advance(ticks * Interval);
        Assert.Equal(Math.Min(ticks, TickClock.TicksMax), _clock.TakeTicks());
    }

    private void Run(int ticks)
    {
        for (var i = 0; i < ticks; i++)
        {
            Pause(1);
        }
    }
}

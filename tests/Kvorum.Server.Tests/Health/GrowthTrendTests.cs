using Kvorum.Server.Documents;
using Kvorum.Server.Health;

namespace Kvorum.Server.Tests.Health;

public sealed class GrowthTrendTests
{
    private const long Capacity = 1L << 30;
    private const long Day = 24 * 3600;

    [Theory]
    [InlineData(1_000_000, 90, 60, true)]
    [InlineData(500, 90, 60, false)]
    [InlineData(500, 2 * 3600, 3600, false)]
    [InlineData(500, 2 * Day, Day, true)]
    [InlineData(5, 2 * Day, Day, false)]
    public void Steady_growth_is_extrapolated_but_due_only_if_it_was_seen_for_long_enough(
        long bytesPerSecond, long seconds, long window, bool isDue)
    {
        var forecast = Run(seconds, second => second * bytesPerSecond);

        Assert.NotNull(forecast);
        Assert.InRange(forecast.FullInSeconds - ((Capacity / bytesPerSecond) - seconds), -1, 1);
        Assert.Equal(isDue, forecast.IsDue);
        Assert.True(forecast.WindowSeconds == window, $"{forecast}");
    }

    [Fact]
    public void An_import_or_a_sawtooth_is_no_trend()
    {
        Assert.Null(Run(2 * Day, second => Math.Min(second, 100) << 20));
        Assert.Null(Run(2 * Day, second => second < Day + 7_000 ? 0 : Capacity / 2));
        Assert.Null(Run(2 * Day, second => second % 10 << 20));
    }

    [Fact]
    public void Growth_while_the_process_did_not_run_gives_no_rate()
    {
        var trend = new GrowthTrend();
        Assert.All(Enumerable.Range(0, 9), step => Assert.Null(trend.Add(step * 100, step << 20, Capacity)));
    }

    private static Forecast? Run(long seconds, Func<long, long> usedAt)
    {
        var trend = new GrowthTrend();
        Forecast? forecast = null;
        for (var second = 0L; second <= seconds; second += 5)
        {
            forecast = trend.Add(second, usedAt(second), Capacity - usedAt(second));
        }

        return forecast;
    }
}

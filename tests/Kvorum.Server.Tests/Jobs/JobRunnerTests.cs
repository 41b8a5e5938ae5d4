using Kvorum.Server.Jobs;
using Kvorum.Server.Tests.Peers;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Server.Tests.Jobs;

public sealed class JobRunnerTests : IDisposable
{
    private readonly RecordingLoggers _logs = new();
    private int _attempts;
    private int _persistent;

    public void Dispose() => _logs.Dispose();

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public async Task A_job_pauses_after_each_failure_and_only_those_in_a_row_add_up(bool isInARow, int persistent)
    {
        var clock = new TestClock { HoldsTimers = true };
        var runner = NewRunner(clock);
        runner.Start(Job.Mirror, _ =>
        {
            clock.Advance(isInARow ? TimeSpan.Zero : JobRunner.RecoveryTime);
            return ++_attempts > JobRunner.FailuresMax ? Task.CompletedTask : throw new OperationCanceledException();
        });

        for (var attempt = 1; attempt <= JobRunner.FailuresMax; attempt++)
        {
            var endPause = await clock.NextTimerAsync(runner.RetryPause);
            Assert.Equal(attempt, _attempts);
            endPause();
        }

        await runner.StopAsync();
        Assert.Equal(persistent, _persistent);
        Assert.StartsWith("Error Background job Mirror failed", Assert.Single(_logs.Messages));
    }

    [Fact]
    public void A_timer_that_fails_now_and_then_is_logged_once_a_minute_even_to_a_failing_logger()
    {
        var (clock, second) = (new FakeTimeProvider(), TimeSpan.FromSeconds(1));
        _logs.FailsAt = "job";
        using var timer = NewRunner(clock).ClockFor(Job.LabUpkeep)
            .CreateTimer(_ => ArgumentOutOfRangeException.ThrowIfZero(++_attempts % 2), null, second, second);

        while (_attempts < 100 && clock.GetUtcNow() < clock.Start + (200 * second))
        {
            clock.Advance(second);
        }

        Assert.Equal((100, 0, 2), (_attempts, _persistent, _logs.Messages.Count));
    }

    [Fact]
    public async Task A_stop_is_no_failure_and_names_a_job_that_hangs()
    {
        var runner = NewRunner(TimeProvider.System);
        runner.Start(Job.Mirror, stop => Task.Delay(Timeout.Infinite, stop));
        await runner.StopAsync();
        Assert.Empty(_logs.Messages);

        runner = new JobRunner(_logs, TimeProvider.System) { StopTimeout = TimeSpan.Zero };
        runner.Start(Job.AuditFlush, _ => new TaskCompletionSource().Task);
        await runner.StopAsync();
        Assert.Contains("AuditFlush has not ended", Assert.Single(_logs.Messages));
    }

    private JobRunner NewRunner(TimeProvider time)
    {
        var runner = new JobRunner(_logs, time) { StopTimeout = Wait.Usual };
        runner.KeepsFailing += (_, _) => _persistent++;
        return runner;
    }
}

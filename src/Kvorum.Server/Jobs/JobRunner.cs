using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Jobs;

/// <summary>
/// Runs the server's background jobs and timers. If a job throws, this class logs the exception and restarts the job.
/// The returned tasks never fail. Thread-safe.
/// </summary>
#pragma warning disable CA1001 // The token source has no timer, and a job that hangs may use it after the stop.
internal sealed class JobRunner(ILogger logger, TimeProvider time)
#pragma warning restore CA1001
{
    /// <summary>After this many consecutive failures, a job is considered to be failing persistently.</summary>
    public const int FailuresMax = 10;

    /// <summary>
    /// If a job runs at least this long before it fails, its count of consecutive failures starts again.
    /// </summary>
    public static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(5);

    /// <summary>A job's failures are logged at most once per this interval.</summary>
    public static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<(Job Job, Task Running)> _started = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<Job, (long Count, long LoggedAt)> _failures = [];

    /// <summary>Raised on each failure once a job has failed <see cref="FailuresMax"/> times in a row.</summary>
    public event Action<Job, Exception>? KeepsFailing;

    public TimeSpan RetryPause { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long a stop waits for the jobs, in real time.</summary>
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Runs as a part of every attempt, so that a test can make a job throw.</summary>
    public Action<Job>? BeforeAttempt { get; init; }

    /// <summary>Runs a job until it returns or the server stops.</summary>
    /// <param name="run">Null if the job is not configured.</param>
    public void Start(Job job, Func<CancellationToken, Task>? run)
    {
        if (run is not null)
        {
            _started.Enqueue((job, RunAsync(job, run, _stop.Token)));
        }
    }

    /// <summary>
    /// Runs a job, and restarts it after each failure. Unlike with <c>Start</c>, the caller is responsible for stopping
    /// the job and awaiting its task.
    /// </summary>
    public async Task RunAsync(Job job, Func<CancellationToken, Task> run, CancellationToken stop)
    {
        var inARow = 0L;
        while (!stop.IsCancellationRequested)
        {
            var began = time.GetTimestamp();
            if (await AttemptAsync(job, () => run(stop)).ConfigureAwait(false) is not { } error
                || stop.IsCancellationRequested)
            {
                return;
            }

            inARow = time.GetElapsedTime(began) < RecoveryTime ? inARow + 1 : 1;
            Report(job, error, inARow);
            await Task.Delay(RetryPause, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Runs the work once, without retrying. A failure is only logged, because the caller runs the work again the next
    /// time it is triggered.
    /// </summary>
    public async Task RunOnceAsync(Job job, Func<Task> run)
    {
        if (await AttemptAsync(job, run).ConfigureAwait(false) is { } error)
        {
            Report(job, error, inARow: 1);
        }
    }

    /// <summary>
    /// Returns a time provider whose timer callbacks run as the given job, so that their exceptions are logged and the
    /// callback is retried.
    /// </summary>
    public TimeProvider ClockFor(Job job) => new JobClock(this, job, time);

    /// <summary>
    /// Stops the jobs that <see cref="Start"/> began. Exceptions caused by stopping are not reported.
    /// </summary>
    public async Task StopAsync()
    {
        await Task.WhenAll([_stop.CancelAsync(), .. _started.Select(started => started.Running)])
            .WaitAsync(StopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var (job, _) in _started.Where(started => !started.Running.IsCompleted))
        {
            IgnoreFailure(() => logger.JobNotStopped($"{job}"));
        }
    }

    /// <summary>
    /// Runs an action that reports a job's failure, and ignores any exception from it, because the application's logger
    /// may itself be failing.
    /// </summary>
    private static void IgnoreFailure(Action report)
    {
        try
        {
            report();
        }
        catch (Exception)
        {
            // The job is restarted regardless.
        }
    }

    private async Task<Exception?> AttemptAsync(Job job, Func<Task> run)
    {
        try
        {
            BeforeAttempt?.Invoke(job);
            await run().ConfigureAwait(false);
            return null;
        }
        catch (Exception error)
        {
            return error;
        }
    }

    private void Report(Job job, Exception error, long inARow)
    {
        if (_stop.IsCancellationRequested)
        {
            return;
        }

        IgnoreFailure(() => LogFailure(job, error));
        if (inARow >= FailuresMax)
        {
            IgnoreFailure(() => KeepsFailing?.Invoke(job, error));
        }
    }

    private void LogFailure(Job job, Exception error)
    {
        lock (_lock)
        {
            var (count, loggedAt) = _failures.GetValueOrDefault(job);
            var isDue = count == 0 || time.GetElapsedTime(loggedAt) >= LogInterval;
            _failures[job] = (count + 1, isDue ? time.GetTimestamp() : loggedAt);
            if (isDue)
            {
                logger.JobFailed(error, $"{job}", count + 1);
                if (job is Job.SelfCheck)
                {
                    logger.SelfCheckFailed(error);
                }
            }
        }
    }

    private sealed class JobClock(JobRunner runner, Job job, TimeProvider time) : TimeProvider
    {
        public override long TimestampFrequency => time.TimestampFrequency;

        public override TimeZoneInfo LocalTimeZone => time.LocalTimeZone;

        public override long GetTimestamp() => time.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => time.GetUtcNow();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var inARow = 0L;
            ITimer? timer = null;
            timer = time.CreateTimer(Fire, state, dueTime, period);
            return timer;

            void Fire(object? argument)
            {
                try
                {
                    runner.BeforeAttempt?.Invoke(job);
                    callback(argument);
                    Volatile.Write(ref inARow, 0);
                }
                catch (Exception error)
                {
                    runner.Report(job, error, Interlocked.Increment(ref inARow));
                    timer?.Change(runner.RetryPause, period); // No effect on a disposed timer.
                }
            }
        }
    }
}

using Kvorum.Server;

namespace Kvorum.Commands.Buckets;

/// <summary>
/// Repeats a request that has gone silent, and takes the first response. The earlier attempt goes on, so a slow server
/// is not mistaken for a dead one. A transfer that makes progress is never repeated.
/// </summary>
internal sealed class Hedge(CancellationToken limit)
{
    /// <summary>
    /// With the archive's default interval, one lost request then delays a change by less than 2 s. It is less than the
    /// second after which an upload stops waiting for "100 Continue" and sends its body, which looks like progress.
    /// </summary>
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(800);

    private long _movedAt;

    /// <summary>Ends an attempt.</summary>
    public CancellationToken Token => limit;

    /// <summary>Bytes were sent or received.</summary>
    public void OnProgress() => Volatile.Write(ref _movedAt, TimeProvider.System.GetTimestamp());

    /// <param name="attempt">The caller cancels those that have not ended.</param>
    public async Task<T> RunAsync<T>(Func<Task<T>> attempt, int attemptsMax)
    {
        OnProgress();
        var first = attempt();
        List<Task<T>> running = [first];
        for (var attempts = 1; ; limit.ThrowIfCancellationRequested())
        {
            var left = (attempts * Silence) - TimeProvider.System.GetElapsedTime(Volatile.Read(ref _movedAt));
            if (left <= TimeSpan.Zero && attempts < attemptsMax)
            {
                OnProgress();
                running.Add(attempt());
                attempts++;
                continue;
            }

            var pause = attempts < attemptsMax ? left : Timeout.InfiniteTimeSpan;
            Task ended = Task.WhenAny(running).WaitAsync(pause, limit);
            await ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // A server may refuse a repetition only because the first attempt still runs.
            running.RemoveAll(task => task != first
                && task.Exception?.InnerException is not (null or FileNotFoundException or DeleteRefusedException));
            if (running.Find(task => task.IsCompleted) is { } outcome)
            {
                return await outcome.ConfigureAwait(false);
            }
        }
    }
}

using Kvorum.Server.Backup.Archive;

namespace Kvorum.Server.Buckets;

/// <summary>
/// Hedges a request: sends it again when it stalls, and takes the first response. The earlier attempt keeps running, so
/// a slow server is not mistaken for a dead one. A transfer that makes progress is never repeated.
/// </summary>
internal sealed class Hedge(CancellationToken limit)
{
    /// <summary>
    /// How long a request may make no progress before it is sent again. With this value and the default archive
    /// interval, one lost request delays the archiving of a change by less than 2 s. The value must stay under 1 s.
    /// After 1 s, an upload stops waiting for "100 Continue" and sends its body anyway, which would be mistaken for
    /// progress.
    /// </summary>
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(800);

    private long _movedAt;

    /// <summary>The token that cancels all attempts.</summary>
    public CancellationToken Token => limit;

    /// <summary>Records that bytes were sent or received.</summary>
    public void OnProgress() => Volatile.Write(ref _movedAt, TimeProvider.System.GetTimestamp());

    /// <param name="attempt">
    /// A function that starts one attempt. After this method returns, the caller must cancel any attempts that are
    /// still running.
    /// </param>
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

            // Ignore most failures of the second and later attempts. A server may refuse a duplicate request just
            // because the first attempt is still running.
            running.RemoveAll(task => task != first
                && task.Exception?.InnerException is not (null or FileNotFoundException or DeleteRefusedException));
            if (running.Find(task => task.IsCompleted) is { } outcome)
            {
                return await outcome.ConfigureAwait(false);
            }
        }
    }
}

using Kvorum.Server;

namespace Kvorum.Commands.Buckets;

/// <summary>
/// Hedges a request: sends it again when it stalls, and takes the first response. The earlier attempt keeps running, so
/// a slow server is not mistaken for a dead one. A transfer that makes progress is never repeated.
/// </summary>
internal sealed class Hedge(CancellationToken limit)
{
    /// <summary>
    /// The time without progress after which a request is repeated. With the default archive interval, one lost request
    /// then delays the archiving of a change by less than 2 s. The value must be under 1 s: after that time, an upload
    /// stops waiting for "100 Continue" and sends its body, which looks like progress.
    /// </summary>
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(800);

    private long _movedAt;

    /// <summary>The token that cancels all attempts.</summary>
    public CancellationToken Token => limit;

    /// <summary>Records that bytes were sent or received.</summary>
    public void OnProgress() => Volatile.Write(ref _movedAt, TimeProvider.System.GetTimestamp());

    /// <param name="attempt">Starts one attempt. The caller must cancel any that are still running afterwards.</param>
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

            // Ignore most failures of a repeated attempt: a server may refuse it just because the first still runs.
            running.RemoveAll(task => task != first
                && task.Exception?.InnerException is not (null or FileNotFoundException or DeleteRefusedException));
            if (running.Find(task => task.IsCompleted) is { } outcome)
            {
                return await outcome.ConfigureAwait(false);
            }
        }
    }
}

using System.Diagnostics;
using System.Net.Sockets;
using Kvorum.Client;

namespace Kvorum.Harness.Verify;

/// <summary>Liveness checks, which retry an operation until it succeeds or a time limit passes.</summary>
internal static class Eventually
{
    public const double SecondsMax = 120;

    /// <summary>
    /// At most this much of one attempt's duration counts toward the time limit, so that a stall of the whole machine
    /// does not use up the limit.
    /// </summary>
    private const double AttemptSecondsMax = 5;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(150);

    public static bool IsRequestFailure(Exception e) => e is KvorumClientException or HttpRequestException
        or SocketException or OperationCanceledException { InnerException: TimeoutException };

    public static Task TrueAsync(string goal, Func<bool> condition, CancellationToken cancel) =>
        GetAsync(goal, () => Task.FromResult(condition()), cancel, isMet => isMet);

    /// <param name="goal">The text that follows "waiting for" in the timeout message.</param>
    public static async Task<T> GetAsync<T>(
        string goal, Func<Task<T>> attempt, CancellationToken cancel, Predicate<T>? accepts = null,
        double secondsMax = SecondsMax)
    {
        var lastError = "";
        for (var seconds = 0.0; seconds < secondsMax;)
        {
            var clock = Stopwatch.StartNew();
            try
            {
                var result = await attempt();
                if (accepts?.Invoke(result) ?? true)
                {
                    return result;
                }
            }
            catch (Exception e) when (IsRequestFailure(e))
            {
                lastError = $" Last error: {e.Message}";
            }

            await Task.Delay(PollInterval, cancel);
            seconds += Math.Min(clock.Elapsed.TotalSeconds, AttemptSecondsMax);
        }

        throw new AnomalyException("liveness", $"timed out after {secondsMax} s waiting for {goal}.{lastError}");
    }
}

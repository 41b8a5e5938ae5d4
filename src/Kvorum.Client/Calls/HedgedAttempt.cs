using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>
/// An attempt that also goes to the other endpoints while the first is silent. Unlike a shorter timeout, this still
/// lets a distant endpoint respond. The request must be idempotent.
/// </summary>
internal static class HedgedAttempt
{
    /// <summary>This leaves the other endpoints most of the shortest wait for a lock, which is one second.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(400);

    /// <param name="ask">Makes one attempt at the endpoint with this index.</param>
    /// <returns>Another endpoint's earlier success, or else the first endpoint's result.</returns>
    public static async Task<(int Endpoint, Attempt<T> Attempt)> RunAsync<T>(
        int first, int endpointCount, Func<int, CancellationToken, Task<Attempt<T>>> ask, TimeProvider time,
        CancellationToken cancel)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        try
        {
            var original = ask(first, end.Token).MayBeAbandoned();
            await ((Task)original).WaitAsync(Delay, time, cancel)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var others = Enumerable.Range(0, original.IsCompleted ? 0 : endpointCount).Where(index => index != first)
                .Select(index => (Index: index, Task: ask(index, end.Token).MayBeAbandoned())).ToList();
            var isUnknown = false;
            while (true)
            {
                var done = await Task.WhenAny([original, .. others.Select(other => other.Task)]).ConfigureAwait(false);
                var attempt = await done.ConfigureAwait(false);
                var isAnswered = attempt.Outcome is AttemptOutcome.Answered;
                if (done == original)
                {
                    var mayBeApplied = !isAnswered && (isUnknown || others.Count > 0);
                    return (first, mayBeApplied ? attempt with { Outcome = AttemptOutcome.Unknown } : attempt);
                }

                // Another endpoint's refusal counts only if it shows that a copy of the request was applied.
                var hedge = others.Find(other => other.Task == done);
                if (isAnswered && (attempt.Code is GrpcStatusCode.Ok
                    || RetryingInvoker.Refusal(attempt.Code, attempt.Problem).Causes is FailureCauses.LeaseExists))
                {
                    return (hedge.Index, attempt);
                }

                others.Remove(hedge);
                isUnknown |= attempt.Outcome is AttemptOutcome.Unknown;
            }
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false);
        }
    }
}

using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>
/// Sends a request to one endpoint, and also to all the others if the first has not responded after a short delay. The
/// first attempt is not cancelled, as it would be by a short timeout, so a distant endpoint can still respond late. The
/// request must be idempotent.
/// </summary>
internal static class HedgedAttempt
{
    /// <summary>
    /// How long to wait for the first endpoint before also trying the others. The timeout for acquiring a lock is at
    /// least one second, so most of it remains for the other endpoints.
    /// </summary>
    public static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(400);

    /// <param name="ask">Makes one attempt at the endpoint with this index.</param>
    /// <returns>The first endpoint's result, unless another endpoint succeeds before it arrives.</returns>
    public static async Task<(int Endpoint, Attempt<T> Attempt)> RunAsync<T>(
        int first, int endpointCount, Func<int, CancellationToken, Task<Attempt<T>>> ask, TimeProvider time,
        CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        try
        {
            var original = ask(first, end.Token).MayBeAbandoned();
            await ((Task)original).WaitAsync(Delay, time, cancellationToken)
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

                // Ignore an error from one of the other endpoints, except "lease already exists", which shows that a
                // copy of the request was applied.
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

using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>
/// One attempt at a request that is safe to repeat. If <see cref="SilenceProbe"/> finds its endpoint silent, copies of
/// the request go to the other endpoints, one at a time. The original keeps its whole time limit, and only a copy's
/// success replaces its result. So a wrong suspicion never costs the original its success.
/// </summary>
/// <param name="ask">Sends the request to the endpoint with this index.</param>
internal sealed class BypassingAttempt<T>(
    Endpoint[] endpoints, int first, Func<int, CancellationToken, Task<Attempt<T>>> ask, TimeProvider time)
{
    private readonly Liveness _liveness = endpoints[first].Liveness;
    private long _signs;
    private bool _wasSilent;

    /// <summary>Whether a copy was sent whose outcome is unknown.</summary>
    public bool MayBeApplied { get; private set; }

    /// <summary>Whether the first endpoint was found silent, and has sent nothing since.</summary>
    public bool IsStillSilent => _wasSilent && _liveness.IsSilentSince(_signs);

    /// <returns>The result, and the endpoint that it came from.</returns>
    public async Task<(int Endpoint, Attempt<T> Attempt)> RunAsync(CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _signs = _liveness.Signs;
        var original = ask(first, end.Token);
        await PauseAsync(original, SilenceProbe.Delay).ConfigureAwait(false);
        if (original.IsCompleted)
        {
            return (first, await original.ConfigureAwait(false));
        }

        try
        {
            return await BypassAsync(original.MayBeAbandoned(), end.Token).ConfigureAwait(false)
                ?? (first, await original.ConfigureAwait(false));
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false);
        }
    }

    /// <returns>The result of a successful copy; null if the original's result counts.</returns>
    private async Task<(int, Attempt<T>)?> BypassAsync(Task<Attempt<T>> original, CancellationToken cancellationToken)
    {
        var other = await WaitForSilenceAsync(original, cancellationToken).ConfigureAwait(false);
        _wasSilent = other is not null;
        while (other is { } index && !original.IsCompleted && _liveness.IsSilentSince(_signs))
        {
            var copy = ask(index, cancellationToken).MayBeAbandoned();
            await Task.WhenAny(original, copy).ConfigureAwait(false);

            // If the original has failed, the copy may be the cause: "lease not found", "too large to return".
            if (!copy.IsCompleted && IsSuccess(await original.ConfigureAwait(false)))
            {
                MayBeApplied = true;
                return null;
            }

            var attempt = await copy.ConfigureAwait(false);
            if (attempt.Outcome is AttemptOutcome.Answered)
            {
                return IsSuccess(attempt) ? (index, attempt) : null;
            }

            MayBeApplied |= attempt.Outcome is AttemptOutcome.Unknown;
            other = Next(index) == first ? Next(first) : Next(index);
            await PauseAsync(original, Failover.RoundPause).ConfigureAwait(false);
        }

        return null;
    }

    /// <returns>An endpoint that responds while the first does not; null if the original has ended.</returns>
    private async Task<int?> WaitForSilenceAsync(Task original, CancellationToken cancellationToken)
    {
        while (!original.IsCompleted)
        {
            if (_liveness.IsSilentSince(_signs))
            {
                var probes = (HealthProbe.Grpc, HealthProbe.Grpc);
                var search = SilenceProbe.FindOtherAsync(
                    endpoints, first, probes, SilenceProbe.HeadStart, time, cancellationToken)
                    .MayBeAbandoned();
                await Task.WhenAny(original, search).ConfigureAwait(false);
                if (!original.IsCompleted && await search.ConfigureAwait(false) is { } other)
                {
                    return other;
                }
            }

            _signs = _liveness.Signs;
            await PauseAsync(original, SilenceProbe.Delay).ConfigureAwait(false);
        }

        return null;
    }

    private static bool IsSuccess(Attempt<T> attempt) =>
        attempt is { Outcome: AttemptOutcome.Answered, Code: GrpcStatusCode.Ok, Problem.Length: 0 };

    private int Next(int index) => (index + 1) % endpoints.Length;

    /// <summary>Waits for the given time, or until the original ends.</summary>
    private async Task PauseAsync(Task original, TimeSpan pause) =>
        await original.WaitAsync(pause, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}

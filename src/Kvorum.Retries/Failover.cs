namespace Kvorum.Client;

/// <summary>The outcome of one attempt at one endpoint.</summary>
public enum AttemptOutcome
{
    /// <summary>The endpoint gave a final response, so there is no reason to try another.</summary>
    Answered = 0,

    /// <summary>
    /// The request certainly had no effect: it was refused, or there was no leader, capacity or connection.
    /// </summary>
    NoEffect = 1,

    /// <summary>
    /// The request was sent and may have taken effect, for example before a timeout or a broken connection.
    /// </summary>
    Unknown = 2,
}

/// <summary>What a client does next.</summary>
public enum FailoverAction
{
    /// <summary>
    /// Send the request to <see cref="FailoverStep.Endpoint"/>, with the timeout <see cref="FailoverStep.Limit"/>.
    /// </summary>
    Ask = 0,

    /// <summary>Wait for <see cref="FailoverStep.Limit"/>, then call <see cref="Failover.Next"/> again.</summary>
    Pause = 1,

    /// <summary>Give up: the request certainly had no effect.</summary>
    Unavailable = 2,

    /// <summary>Give up: the write may or may not be applied.</summary>
    OutcomeUnknown = 3,
}

/// <summary>A client's next action, with its endpoint and time limit.</summary>
public readonly record struct FailoverStep(FailoverAction Action, int Endpoint, TimeSpan Limit);

/// <summary>
/// The retry policy of one request: which endpoint to try next, for how long, and which error to report after the
/// timeout. It uses neither clock nor network, so the simulator can run the same code.
/// </summary>
/// <remarks>
/// Endpoints are tried round-robin, with a pause between rounds to allow for an election. Each attempt gets a share of
/// the remaining time, so one hung endpoint cannot block the others. A retried write must carry the same session stamp
/// (idempotency key), so that it takes effect once.
/// </remarks>
public sealed class Failover
{
    /// <summary>The pause between two rounds over all endpoints.</summary>
    public static readonly TimeSpan RoundPause = TimeSpan.FromMilliseconds(100);

    /// <summary>The minimum timeout of an attempt.</summary>
    public static readonly TimeSpan AttemptMin = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The time that one attempt needs on a distant cluster. It covers five round trips of 300 ms: TCP, TLS, the
    /// request, forwarding and replication.
    /// </summary>
    public static readonly TimeSpan DistantAttempt = TimeSpan.FromMilliseconds(1600);

    private readonly int _endpoints;
    private readonly TimeSpan _timeout;
    private readonly int _first;
    private int _attempts;
    private bool _isPaused = true;
    private bool _mayBeApplied;

    /// <param name="endpoints">The number of endpoints, at least 1.</param>
    /// <param name="timeout">The timeout of the entire request, including retries.</param>
    /// <param name="first">The endpoint to ask first; the others follow in order.</param>
    public Failover(int endpoints, TimeSpan timeout, int first = 0)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(endpoints, 1);
        ArgumentOutOfRangeException.ThrowIfNegative(first);
        _endpoints = endpoints;
        _timeout = timeout;
        _first = first;
    }

    /// <summary>Whether any attempt of a write ended with an unknown outcome.</summary>
    public bool MayBeApplied => _mayBeApplied;

    /// <summary>Returns the next action, given the time since the request began.</summary>
    public FailoverStep Next(TimeSpan elapsed)
    {
        if (_attempts > 0 && _attempts % _endpoints == 0 && !_isPaused)
        {
            _isPaused = true;
            if (elapsed + RoundPause < _timeout)
            {
                return new FailoverStep(FailoverAction.Pause, 0, RoundPause);
            }

            var end = _mayBeApplied ? FailoverAction.OutcomeUnknown : FailoverAction.Unavailable;
            return new FailoverStep(end, 0, default);
        }

        _isPaused = false;
        var position = _attempts % _endpoints;
        _attempts++;

        // Divide the remaining time among the endpoints not yet tried in this round, plus one share for another round.
        // That extra share is needed if the last endpoint hangs while an endpoint that was tried earlier becomes the
        // leader.
        var waiting = _endpoints - position + (_endpoints > 1 ? 1 : 0);
        var share = (_timeout - elapsed) / waiting;
        if (share < DistantAttempt)
        {
            // Equal shares among many endpoints would all be too short for a distant cluster. Raise the share to
            // DistantAttempt, but not beyond half of the remaining time.
            share = TimeSpan.FromTicks(Math.Max(
                share.Ticks, Math.Min(DistantAttempt.Ticks, (_timeout - elapsed).Ticks / 2)));
        }

        return new FailoverStep(
            FailoverAction.Ask, (_first + position) % _endpoints, share > AttemptMin ? share : AttemptMin);
    }

    /// <summary>Records the outcome of the last attempt.</summary>
    public void Ended(AttemptOutcome outcome, bool isWrite) =>
        _mayBeApplied |= isWrite && outcome == AttemptOutcome.Unknown;
}

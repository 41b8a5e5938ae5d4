namespace Kvorum.Client;

/// <summary>
/// Measures the time that a call has used. It pauses while a large message is transferred, so that a slow link is not
/// mistaken for a dead one. Thread-safe.
/// </summary>
/// <param name="isDeadline">
/// True if the clock must not pause for transfers, because the caller set the time limit explicitly for this call.
/// </param>
/// <param name="onData">Called whenever part of a large message is sent or received.</param>
internal sealed class CallClock(TimeProvider time, TimeSpan limit, bool isDeadline, Action? onData = null)
{
    /// <summary>Larger messages are transferred in parts of this size, each of which counts as progress.</summary>
    public const int PartBytes = 16 * 1024;

    /// <summary>
    /// The time spent transferring a large message normally does not count towards a call's timeout. This is the most
    /// failed transfers for which that holds. Without this limit, a transfer that always fails would be retried
    /// forever.
    /// </summary>
    public const int RepeatedTransfersMax = 2;

    private readonly long _beganAt = time.GetTimestamp();
    private readonly Lock _lock = new();
    private (long First, long Last)? _transfer;
    private TimeSpan _earlierTransfers;
    private int _repeatedTransfers;

    /// <summary>The time limit for all attempts together.</summary>
    public TimeSpan Limit => limit;

    /// <summary>The time since the call began, including transfers.</summary>
    public TimeSpan Age => time.GetElapsedTime(_beganAt);

    public TimeSpan Used
    {
        get
        {
            lock (_lock)
            {
                return isDeadline ? Age : Age - _earlierTransfers - Transfer;
            }
        }
    }

    /// <summary>
    /// The time that remains for the call. If the call has no hard deadline (<c>isDeadline</c> is false), the result is
    /// never less than <c>Failover.AttemptMin</c>, the minimum time allowed for one attempt.
    /// </summary>
    public TimeSpan Left => (limit - Used) switch
    {
        var left when left >= Failover.AttemptMin => left,
        var left when isDeadline => left > TimeSpan.Zero ? left : TimeSpan.Zero,
        _ => Failover.AttemptMin,
    };

    /// <summary>
    /// Whether earlier, failed attempts together spent more than <c>Failover.AttemptMin</c> on sending or receiving
    /// large messages.
    /// </summary>
    public bool HadSlowTransfer
    {
        get
        {
            lock (_lock)
            {
                return _earlierTransfers > Failover.AttemptMin;
            }
        }
    }

    private TimeSpan Transfer => _transfer is var (first, last) ? time.GetElapsedTime(first, last) : TimeSpan.Zero;

    public void OnData()
    {
        var now = time.GetTimestamp();
        lock (_lock)
        {
            _transfer = (_transfer?.First ?? now, now);
        }

        onData?.Invoke();
    }

    public void OnAttemptFailed()
    {
        lock (_lock)
        {
            if (_transfer is not null && _repeatedTransfers < RepeatedTransfersMax)
            {
                _repeatedTransfers++;
                _earlierTransfers += Transfer;
            }

            _transfer = null;
        }
    }
}

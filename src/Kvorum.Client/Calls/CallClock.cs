namespace Kvorum.Client;

/// <summary>
/// The time that a call has used. It stands still while a large message is sent or received, so that a slow link is not
/// taken for a dead one. Thread-safe.
/// </summary>
/// <param name="isDeadline">The limit includes transfers, because the caller gave it for this call.</param>
/// <param name="onData">Is told whenever a part of a large message has moved.</param>
internal sealed class CallClock(TimeProvider time, TimeSpan limit, bool isDeadline, Action? onData = null)
{
    /// <summary>A larger message moves in parts of this size, each of which counts as progress.</summary>
    public const int PartBytes = 16 * 1024;

    /// <summary>Later transfers use up time, or a message that always breaks off would be repeated for ever.</summary>
    public const int RepeatedTransfersMax = 2;

    private readonly long _beganAt = time.GetTimestamp();
    private readonly object _lock = new();
    private (long First, long Last)? _transfer;
    private TimeSpan _earlierTransfers;
    private int _repeatedTransfers;

    /// <summary>For all attempts together.</summary>
    public TimeSpan Limit => limit;

    /// <summary>Since the call began, including transfers.</summary>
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

    /// <summary>Never less than the shortest attempt, unless that would move a deadline that has passed.</summary>
    public TimeSpan Left => (limit - Used) switch
    {
        var left when left >= Failover.AttemptMin => left,
        var left when isDeadline => left > TimeSpan.Zero ? left : TimeSpan.Zero,
        _ => Failover.AttemptMin,
    };

    /// <summary>In an attempt that failed.</summary>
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
            if (_transfer is not null && ++_repeatedTransfers <= RepeatedTransfersMax)
            {
                _earlierTransfers += Transfer;
            }

            _transfer = null;
        }
    }
}

namespace Kvorum.Node;

/// <summary>
/// Measures how long the process is prevented from running, for example by a CPU limit. The replica's loop should run
/// one iteration (a turn) per tick, so a longer gap between two iterations counts as a stall. Time spent inside an
/// iteration counts as work, not as a stall. Times are in microseconds. Used on the replica's thread.
/// </summary>
internal sealed class StallMeter(long tick)
{
    private const long GapMax = 60_000_000;

    private long _roundBegunAt;
    private long _turnBegunAt;
    private long? _turnEndedAt;
    private long _squares;
    private long _longest;
    private long _working;
    private long _calmStall;

    public SampleWindow Stalls { get; } = new(PeerFitnessTable.SamplesMax);

    /// <summary>Whether the replica was working for more than half of the last measurement period.</summary>
    public bool IsBusy { get; private set; }

    public void BeginTurn(long now)
    {
        _turnBegunAt = now;
        var gap = Math.Min(now - (_turnEndedAt ?? now), GapMax);
        if (gap > 2 * tick)
        {
            _squares += gap * gap;
            _longest = Math.Max(_longest, gap);
        }
    }

    public void EndTurn(long now)
    {
        _working += now - _turnBegunAt;
        _turnEndedAt = now;
    }

    /// <summary>
    /// Ends a measurement period and records its stall time. The stall time is the longest gap between loop iterations,
    /// scaled down if such gaps fill less than half of the period. This distinguishes CPU throttling, which stalls the
    /// process in every scheduling period, from occasional garbage collections.
    /// </summary>
    public void EndRound(long now)
    {
        var length = Math.Max(1, now - _roundBegunAt);
        var stall = Math.Min(_longest, 2 * _squares / length);
        IsBusy = 2 * _working > length;

        // A stall inside a loop iteration looks like work, so a busy period may hide stalls. For a busy period, report
        // at least the stall time of the last period that was not busy.
        _calmStall = IsBusy ? _calmStall : stall;
        Stalls.Add(Math.Max(stall, _calmStall));
        _roundBegunAt = now;
        _squares = 0;
        _longest = 0;
        _working = 0;
    }
}

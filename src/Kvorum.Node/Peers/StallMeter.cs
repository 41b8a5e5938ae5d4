namespace Kvorum.Node;

/// <summary>
/// Measures how long the process is kept from running, by the gaps between turns of a worker that wakes every tick.
/// Time within a turn is work and does not count. Times are in microseconds. Replica's thread.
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

    /// <summary>Turns took more than half of the last round.</summary>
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
    /// Records the round's stall time. Gaps count in full if they fill half of the round, and less if they are rarer: a
    /// throttled process stalls in every scheduling period, whereas garbage collections are occasional.
    /// </summary>
    public void EndRound(long now)
    {
        var length = Math.Max(1, now - _roundBegunAt);
        var stall = Math.Min(_longest, 2 * _squares / length);
        IsBusy = 2 * _working > length;

        // A stall within a turn looks like work, so a busy round cannot show that the stalls have ended.
        _calmStall = IsBusy ? _calmStall : stall;
        Stalls.Add(Math.Max(stall, _calmStall));
        _roundBegunAt = now;
        _squares = 0;
        _longest = 0;
        _working = 0;
    }
}

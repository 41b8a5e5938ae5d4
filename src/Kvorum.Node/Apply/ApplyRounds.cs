using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures how long applying is stalled. It divides time into rounds, and a round ends once every entry that was
/// committed at its start is applied. Rounds therefore end even on a busy node that always has a backlog, and only a
/// long round indicates a stall. Used on the replica's thread.
/// </summary>
internal sealed class ApplyRounds
{
    private LogIndex _last;
    private long _ticks;

    /// <returns>The age of the current round, in ticks; 0 if one has just ended.</returns>
    public long Tick(LogIndex commit, LogIndex applied)
    {
        if (applied >= _last)
        {
            _last = commit;
            _ticks = 0;
        }
        else
        {
            _ticks++;
        }

        return _ticks;
    }
}

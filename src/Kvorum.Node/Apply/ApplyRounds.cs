using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures apply stalls in rounds. A round ends once every entry that was committed at its start is applied, so it
/// ends even on a node that always has a backlog. Used on the replica's thread.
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

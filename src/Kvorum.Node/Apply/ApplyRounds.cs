using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Detects a stall in applying log entries. It measures time in rounds: a round ends when every entry that was
/// committed at the round's start has been applied. Even a busy node that always has a backlog keeps finishing rounds,
/// so only a long round indicates a stall. Used on the replica's thread.
/// </summary>
internal sealed class ApplyRounds
{
    private LogIndex _last;
    private long _ticks;

    /// <returns>
    /// The number of ticks for which the node has been applying entries without reaching the last sampled commit index.
    /// Once that index is applied, the method samples the commit index again and returns 0.
    /// </returns>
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

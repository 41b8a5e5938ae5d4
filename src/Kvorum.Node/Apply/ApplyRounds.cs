using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Divides applying into rounds: each ends once all is applied that was committed when it began. Unlike a backlog,
/// a round ends even on a node that is always busy. Replica thread.
/// </summary>
internal sealed class ApplyRounds
{
    private LogIndex _last;
    private long _ticks;

    /// <returns>The age of the current round, in ticks; 0 if one has just ended.</returns>
    public long Tick(LogIndex commit, LogIndex applied)
    {
        (_last, _ticks) = applied >= _last ? (commit, 0) : (_last, _ticks + 1);
        return _ticks;
    }
}

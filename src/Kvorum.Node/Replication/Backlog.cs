using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Measures how long ago a rising target passed the index that has been reached.</summary>
internal sealed class Backlog
{
    /// <summary>Beyond it, a new target is marked only once an old one is reached.</summary>
    internal const int MarksMax = 4096;

    private readonly Queue<(LogIndex Index, long At)> _marks = new();
    private LogIndex _marked;

    /// <returns>The age of the oldest entry up to the target that is not reached, in ticks; 0 for none.</returns>
    public long Age(long now, LogIndex target, LogIndex reached)
    {
        while (_marks.TryPeek(out var oldest) && oldest.Index <= reached)
        {
            _marks.Dequeue();
        }

        if (target > _marked && target > reached && _marks.Count < MarksMax)
        {
            _marks.Enqueue((target, now));
            _marked = target;
        }

        return _marks.TryPeek(out var mark) ? now - mark.At : 0;
    }
}

using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures how long one log index has lagged behind another, such as the applied index behind the commit index.
/// </summary>
internal sealed class Backlog
{
    /// <summary>
    /// The most target samples kept. At this limit, a new one is added only after an old one is reached.
    /// </summary>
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

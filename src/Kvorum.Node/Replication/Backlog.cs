using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures how long one log index has lagged behind another, such as the applied index behind the commit index.
/// </summary>
internal sealed class Backlog
{
    /// <summary>
    /// The maximum number of (target index, time) samples kept. When the queue is full, no sample is added until the
    /// lagging index has caught up with the oldest sample, which is then removed.
    /// </summary>
    internal const int SamplesMax = 4096;

    private readonly Queue<(LogIndex Index, long At)> _samples = new();
    private LogIndex _sampled;

    /// <returns>
    /// The number of ticks since <c>target</c> was first seen at an index above the current value of <c>reached</c>; 0
    /// if <c>reached</c> has caught up with <c>target</c>.
    /// </returns>
    public long Age(long now, LogIndex target, LogIndex reached)
    {
        while (_samples.TryPeek(out var oldest) && oldest.Index <= reached)
        {
            _samples.Dequeue();
        }

        if (target > _sampled && target > reached && _samples.Count < SamplesMax)
        {
            _samples.Enqueue((target, now));
            _sampled = target;
        }

        return _samples.TryPeek(out var sample) ? now - sample.At : 0;
    }
}

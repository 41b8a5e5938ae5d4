using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures how long one log index has lagged behind another, such as the applied index behind the commit index.
/// </summary>
internal sealed class Backlog
{
    /// <summary>
    /// The most samples of the target index that are kept. At this limit, a new sample is added only after the lagging
    /// index has reached an old one.
    /// </summary>
    internal const int SamplesMax = 4096;

    private readonly Queue<(LogIndex Index, long At)> _samples = new();
    private LogIndex _sampled;

    /// <returns>
    /// The ticks since the target first exceeded the index that is now reached; 0 if there is no lag.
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

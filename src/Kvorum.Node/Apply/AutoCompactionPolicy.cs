namespace Kvorum.Node;

/// <summary>
/// Decides when and up to which revision to compact history (etcd's auto-compaction). Only the leader proposes
/// compactions, but every node runs this policy, so that a new leader can continue the schedule.
/// </summary>
/// <remarks>
/// The policy always chooses the newest revision that is old enough to discard, regardless of what was proposed before.
/// A change of leader therefore never causes history to be compacted too early, and a lost proposal is made again.
/// </remarks>
/// <param name="ageTicks">The age up to which history is kept; null for no retention by age.</param>
/// <param name="revisions">The number of recent revisions to keep; null for no retention by count.</param>
internal sealed class AutoCompactionPolicy(long? ageTicks, long? revisions, long ticksPerSecond)
{
    /// <summary>The most samples of (time, revision) that are kept. A longer retention uses coarser samples.</summary>
    internal const int SamplesMax = 10_000;

    private const int SamplesPerRound = 10;
    private const long AgeRoundSeconds = 60 * 60;
    private const long RevisionsRoundSeconds = 5 * 60;

    private readonly Queue<(long Tick, long Revision)> _samples = new();

    /// <summary>
    /// The interval between compactions. With retention by age, it is that age, but at most one hour. With retention by
    /// number of revisions, it is five minutes.
    /// </summary>
    private readonly long _roundTicks = ageTicks is { } age
        ? Math.Min(age, AgeRoundSeconds * ticksPerSecond)
        : RevisionsRoundSeconds * ticksPerSecond;

    private long _oldEnough;
    private long _wanted;
    private long _nextSample;
    private long _nextRound;

    internal int Samples => _samples.Count;

    private long SampleTicks => Math.Max(1, Math.Max(_roundTicks / SamplesPerRound, (ageTicks ?? 0) / SamplesMax));

    /// <param name="revision">The newest revision that this node has applied.</param>
    /// <param name="compacted">The revision up to which history is already compacted.</param>
    /// <returns>The revision to compact at, or null if no compaction is due.</returns>
    public long? Tick(long now, bool isLeader, long revision, long compacted)
    {
        if (now < _nextSample || (ageTicks is null && revisions is null))
        {
            return null;
        }

        _nextSample = now + SampleTicks;
        if (ageTicks is { } age)
        {
            _samples.Enqueue((now, revision));
            while (_samples.TryPeek(out var sample) && sample.Tick + age <= now)
            {
                _oldEnough = sample.Revision;
                _samples.Dequeue();
            }
        }
        else
        {
            _oldEnough = revision - revisions!.Value; // Not null: if no retention age is set, a number of revisions is.
        }

        if (now >= _nextRound && _oldEnough > 0)
        {
            _wanted = _oldEnough;
            _nextRound = now + _roundTicks;
        }

        // Revision 1 is the empty store, which has no history to compact.
        return isLeader && _wanted > Math.Max(1, compacted) ? _wanted : null;
    }
}

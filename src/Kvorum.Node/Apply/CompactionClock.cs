namespace Kvorum.Node;

/// <summary>
/// Says how much history may be forgotten (etcd: auto-compaction). Every node keeps this clock and only the leader
/// proposes, so that a new leader goes on where the last one was.
/// </summary>
/// <remarks>
/// What is proposed does not depend on who proposed before: it is the newest revision that is old enough, unless that
/// is compacted already. So two leaders one after the other compact nothing too early, and a proposal that was lost is
/// made again.
/// </remarks>
/// <param name="ageTicks">History younger than this is kept; null: its age does not matter.</param>
/// <param name="revisions">So many revisions up to the newest are kept; null: their number does not matter.</param>
internal sealed class CompactionClock(long? ageTicks, long? revisions, long ticksPerSecond)
{
    /// <summary>Revisions remembered with the time they were the newest; a longer age has coarser samples.</summary>
    internal const int SamplesMax = 10_000;

    private const int SamplesPerRound = 10;
    private const long AgeRoundSeconds = 60 * 60;
    private const long RevisionsRoundSeconds = 5 * 60;

    private readonly Queue<(long Tick, long Revision)> _samples = new();

    /// <summary>How often is decided anew: every hour, or at the age if that is less; every 5 min by number.</summary>
    private readonly long _roundTicks = ageTicks is { } age
        ? Math.Min(age, AgeRoundSeconds * ticksPerSecond)
        : RevisionsRoundSeconds * ticksPerSecond;

    private long _oldEnough;
    private long _wanted;
    private long _nextSample;
    private long _nextRound;

    internal int Samples => _samples.Count;

    private long SampleTicks => Math.Max(1, Math.Max(_roundTicks / SamplesPerRound, (ageTicks ?? 0) / SamplesMax));

    /// <param name="revision">The newest one applied here.</param>
    /// <param name="compacted">The revision compacted last.</param>
    /// <returns>The revision to compact at; null for nearly always.</returns>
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
            _oldEnough = revision - revisions!.Value; // One of the two is set.
        }

        if (now >= _nextRound && _oldEnough > 0)
        {
            _wanted = _oldEnough;
            _nextRound = now + _roundTicks;
        }

        // Revision 1 is the empty store: there is nothing to forget.
        return isLeader && _wanted > Math.Max(1, compacted) ? _wanted : null;
    }
}

namespace Kvorum.Node;

/// <summary>
/// Samples the tick at which this node first saw each revision, to estimate the age of history. Older samples are
/// thinned out as the history grows.
/// </summary>
internal sealed class RevisionTimes(long sampleTicks)
{
    internal const int SamplesMax = 1_024;

    private const int RecentSamples = 64;

    private List<(long Tick, long Revision)> _samples = [];

    internal int Samples => _samples.Count;

    /// <param name="oldest">
    /// The oldest revision whose age may still be needed. Samples that are needed only for earlier revisions are
    /// discarded.
    /// </param>
    public void Add(long now, long revision, long oldest)
    {
        if (_samples is [.., var last] && (revision <= last.Revision || now < last.Tick + sampleTicks))
        {
            return;
        }

        _samples.Add((now, revision));
        _samples.RemoveRange(0, Math.Max(0, _samples.FindIndex(sample => sample.Revision >= oldest) - 1));
        if (_samples.Count == SamplesMax)
        {
            var gap = ((now - _samples[0].Tick) / (SamplesMax / 2)) + 1;
            var recent = _samples[^RecentSamples].Tick;
            _samples = [.. _samples.DistinctBy(sample => sample.Tick < recent ? sample.Tick / gap : -sample.Tick)];
        }
    }

    /// <summary>
    /// Returns an upper bound on the time, in ticks, at which a revision was created. Returns null if the revision is
    /// older than every recorded sample.
    /// </summary>
    public long? TickOf(long revision, long now) => _samples is [var first, ..] && first.Revision <= revision
        ? _samples.FindIndex(sample => sample.Revision >= revision) is >= 0 and var at ? _samples[at].Tick : now
        : null;

    /// <summary>The newest revision known to have existed at a tick; 0 for none.</summary>
    public long RevisionAt(long tick) => _samples.FindLast(sample => sample.Tick <= tick).Revision;
}

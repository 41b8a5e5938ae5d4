namespace Kvorum.Kv;

/// <summary>
/// Counts the keys in a range exactly, without visiting all of them each time. The first count of a large range keeps
/// every n-th key as a sample, so the number of keys between any two samples is known. A later count within that range
/// needs to scan only its two ends: the keys before the first sample that it includes, and those after the last. It
/// then adjusts the total for the keys that were created or deleted between the samples' revision and the revision
/// being counted.
/// </summary>
/// <remarks>
/// Only the engine's writer may call <see cref="Record"/> and <see cref="FindNewest"/>. Any thread may count.
/// </remarks>
/// <param name="revision">The initial revision: no key has been created or deleted after it yet.</param>
internal sealed class KeyCounter(long revision)
{
    private const int StrideMin = 128;
    private const int SampledKeysMin = 4 * StrideMin;
    private const int SampledRangesMax = 2_048;
    private const int SampleBytesMax = 256 << 10;
    private const int TotalBytesMax = 4 << 20;
    private const int SampleOverheadBytes = 32;
    private const int LogBytes = 1 << 20;

    /// <summary>The sampled ranges, most recently sampled first.</summary>
    private volatile Samples[] _ranges = [];

    private long _uses;
    private long _lastChange = revision;
    private volatile KeyLog? _log;
    private volatile bool _isLogWanted;

    /// <summary>
    /// Records the creation or deletion of a key. Call it before the revision becomes visible to readers.
    /// </summary>
    public void Record(ReadOnlySpan<byte> key, long revision, bool isCreated)
    {
        if (_log?.TryAppend(key, revision, isCreated) is not true && (_isLogWanted || _log is not null))
        {
            var next = _isLogWanted ? new KeyLog(_lastChange, LogBytes) : null;
            next?.TryAppend(key, revision, isCreated);
            _log = next;
            _isLogWanted = false;
        }

        Volatile.Write(ref _lastChange, Math.Max(_lastChange, revision));
    }

    /// <inheritdoc cref="IEngineView.Count"/>
    public long Count(IEngineView view, in KeyRange range, long atRevision)
    {
        foreach (var samples in _ranges)
        {
            if (!samples.Covers(range))
            {
                continue;
            }

            if (samples.IsOf(range) && GrowthOf(range, samples.Revision, atRevision) is { } total)
            {
                Use(samples);
                return samples.Count + total;
            }

            var first = samples.CountBefore(range.Start);
            var last = (range.IsUnbounded ? samples.Keys.Count : samples.CountBefore(range.End)) - 1;
            if (first >= last)
            {
                continue;
            }

            var from = samples.Keys[first];
            var to = samples.Keys[last];
            if (GrowthOf(KeyRange.Between(from, to), samples.Revision, atRevision) is { } growth)
            {
                Use(samples);
                return Scan(view, KeyRange.Between(range.Start, from), atRevision)
                    + ((last - first) * samples.Stride) + growth
                    + Scan(view, range.IsUnbounded ? KeyRange.From(to) : KeyRange.Between(to, range.End), atRevision);
            }
        }

        var sampler = new Sampler(new Samples(range, atRevision));
        view.Scan(range, atRevision, ref sampler);
        if (sampler.Samples.Count >= SampledKeysMin)
        {
            Keep(sampler.Samples);
        }

        return sampler.Samples.Count;
    }

    /// <summary>Whether exactly this range can be counted at a revision without a scan.</summary>
    public bool Knows(in KeyRange range, long atRevision)
    {
        foreach (var samples in _ranges)
        {
            if (samples.IsOf(range))
            {
                // As in GrowthOf, but without reading the log.
                var earlier = Math.Min(samples.Revision, atRevision);
                return samples.Revision == atRevision || Volatile.Read(ref _lastChange) <= earlier
                    || _log?.After <= earlier;
            }
        }

        return false;
    }

    /// <inheritdoc cref="IEngine.FindNewestCount"/>
    public long? FindNewest(in KeyRange range)
    {
        foreach (var samples in _ranges)
        {
            if (!samples.IsOf(range)
                || GrowthOf(range, samples.Revision, Math.Max(samples.Revision, _lastChange)) is not { } growth)
            {
                continue;
            }

            if (samples.Count + growth < SampledKeysMin)
            {
                // The range has shrunk, so scanning it is now cheaper than reading the log.
                _ranges = [.. _ranges.Except([samples])];
                return null;
            }

            Use(samples);
            return samples.Count + growth;
        }

        return null;
    }

    internal static long Scan(IEngineView view, in KeyRange range, long atRevision)
    {
        var counter = default(Counter);
        view.Scan(range, atRevision, ref counter);
        return counter.Count;
    }

    /// <summary>
    /// Returns the number of keys created in a range minus the number deleted, over the revisions after
    /// <paramref name="from"/> and up to <paramref name="to"/>.
    /// </summary>
    private static long Sum(KeyLog log, in KeyRange range, long from, long to)
    {
        var sum = 0L;
        for (var offset = 0; log.TryRead(ref offset, out var key, out var revision, out var isCreated);)
        {
            if (revision > from && revision <= to && range.Contains(key))
            {
                sum += isCreated ? 1 : -1;
            }
        }

        return sum;
    }

    private void Use(Samples samples)
    {
        _isLogWanted = true;
        samples.LastUse = Interlocked.Increment(ref _uses);
    }

    /// <summary>
    /// Caches the keys that were sampled from a range. If two threads do this concurrently, one update may be lost,
    /// which only means that its range is counted again.
    /// </summary>
    private void Keep(Samples samples)
    {
        Use(samples);
        var others = Array.FindAll(_ranges, other => !other.IsOf(samples.Range));
        var bytes = samples.Bytes;
        if (others.Length >= SampledRangesMax || bytes + others.Sum(other => other.Bytes) > TotalBytesMax)
        {
            // Evict down to three quarters of the limits, to amortize the cost of sorting.
            others =
            [
                .. others.OrderByDescending(other => other.LastUse).Take(SampledRangesMax / 4 * 3)
                    .TakeWhile(kept =>
                    {
                        bytes += kept.Bytes;
                        return bytes <= TotalBytesMax / 4 * 3;
                    }),
            ];
        }

        _ranges = [samples, .. others];
    }

    /// <summary>
    /// Returns the number of keys in a range at revision <c>to</c> minus the number at revision <c>from</c>; null if
    /// that is unknown. Both revisions must be visible to the calling thread.
    /// </summary>
    private long? GrowthOf(in KeyRange range, long from, long to)
    {
        var earlier = Math.Min(from, to);
        return from == to || Volatile.Read(ref _lastChange) <= earlier ? 0
            : _log is { } log && log.After <= earlier
            ? Math.Sign(to - from) * Sum(log, range, earlier, Math.Max(from, to))
            : null;
    }

    /// <summary>Every <see cref="Stride"/>-th key of a range at one revision.</summary>
    private sealed class Samples(KeyRange range, long revision)
    {
        private readonly byte[] _start = range.Start.ToArray();
        private readonly byte[]? _end = range.IsUnbounded ? null : range.End.ToArray();

        public long Bytes { get; private set; } = range.Start.Length + range.End.Length;

        public KeyRange Range => _end is null ? KeyRange.From(_start) : KeyRange.Between(_start, _end);

        public long Revision => revision;

        /// <summary>The total number of keys in the range, including those that were not kept as samples.</summary>
        public long Count { get; set; }

        public long LastUse { get; set; }

        public long Stride { get; private set; } = StrideMin;

        public List<byte[]> Keys { get; private set; } = [];

        public bool Covers(in KeyRange other) => other.Start.SequenceCompareTo(_start) >= 0
            && (_end is null || (!other.IsUnbounded && other.End.SequenceCompareTo(_end) <= 0));

        public bool IsOf(in KeyRange other) => other.Start.SequenceEqual(_start)
            && (_end is null ? other.IsUnbounded : !other.IsUnbounded && other.End.SequenceEqual(_end));

        public int CountBefore(ReadOnlySpan<byte> key)
        {
            var low = 0;
            var high = Keys.Count;
            while (low < high)
            {
                var middle = (low + high) / 2;
                if (key.SequenceCompareTo(Keys[middle]) > 0)
                {
                    low = middle + 1;
                }
                else
                {
                    high = middle;
                }
            }

            return low;
        }

        public void Add(ReadOnlySpan<byte> key)
        {
            Keys.Add(key.ToArray());
            Bytes += key.Length + SampleOverheadBytes;
            if (Bytes > SampleBytesMax)
            {
                Bytes -= Keys.Where((_, index) => index % 2 == 1).Sum(gone => gone.Length + SampleOverheadBytes);
                Keys = [.. Keys.Where((_, index) => index % 2 == 0)];
                Stride = 2 * Stride;
            }
        }
    }

    private struct Counter : IRowVisitor
    {
        public long Count;

        public bool Visit(in Row row)
        {
            Count++;
            return true;
        }
    }

    private readonly struct Sampler(Samples samples) : IRowVisitor
    {
        public Samples Samples => samples;

        public bool Visit(in Row row)
        {
            var isSample = (samples.Count & (samples.Stride - 1)) == 0; // The stride is a power of two.
            samples.Count++;
            if (isSample)
            {
                samples.Add(row.Key);
            }

            return true;
        }
    }
}

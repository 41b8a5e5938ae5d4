using System.Numerics;

namespace Kvorum.Harness.Bench;

/// <summary>Counts durations from nanoseconds to hours, in buckets that are about 3% wide. Not thread-safe.</summary>
internal sealed class LatencyHistogram
{
    private const int StepBits = 5;
    private const int Steps = 1 << StepBits;
    private const int Octaves = 44 - StepBits; // Durations are capped at 2^44 ns, nearly five hours.

    private readonly int[] _counts = new int[(Octaves + 1) * Steps];

    public long Count { get; private set; }

    public TimeSpan Max => TimeSpan.FromMicroseconds(MaxNanoseconds / 1000.0);

    private long MaxNanoseconds { get; set; }

    public void Record(TimeSpan duration)
    {
        var nanoseconds = Math.Max(duration.Ticks * TimeSpan.NanosecondsPerTick, 0);
        _counts[BucketOf(nanoseconds)]++;
        Count++;
        MaxNanoseconds = Math.Max(MaxNanoseconds, nanoseconds);
    }

    public void Add(LatencyHistogram other)
    {
        for (var i = 0; i < _counts.Length; i++)
        {
            _counts[i] += other._counts[i];
        }

        Count += other.Count;
        MaxNanoseconds = Math.Max(MaxNanoseconds, other.MaxNanoseconds);
    }

    /// <summary>
    /// Returns the duration that the given fraction of the samples does not exceed; zero if there are no samples.
    /// </summary>
    public TimeSpan Quantile(double share)
    {
        var rank = (long)Math.Ceiling(share * Count);
        var seen = 0L;
        for (var i = 0; i < _counts.Length; i++)
        {
            seen += _counts[i];
            if (seen >= rank && seen > 0)
            {
                return TimeSpan.FromMicroseconds(Math.Min(UpperBound(i), MaxNanoseconds) / 1000.0);
            }
        }

        return TimeSpan.Zero;
    }

    /// <summary>
    /// Returns the number of samples in each power-of-two range of durations, with the range's upper bound, shortest
    /// range first.
    /// </summary>
    public IReadOnlyList<(TimeSpan Below, long Count)> ByOctave()
    {
        var octaves = _counts.Chunk(Steps)
            .Select((counts, i) => (
                Below: TimeSpan.FromMicroseconds(((long)Steps << i) / 1000.0), Count: counts.Sum(count => (long)count)))
            .ToList();
        var first = octaves.FindIndex(octave => octave.Count > 0);
        return first < 0 ? [] : octaves[first..(octaves.FindLastIndex(octave => octave.Count > 0) + 1)];
    }

    /// <summary>
    /// Returns the index of a duration's bucket. Each value below <c>Steps</c> nanoseconds has its own bucket. Above
    /// that, each range from one power of two to the next is split into <c>Steps</c> equal buckets.
    /// </summary>
    private static int BucketOf(long nanoseconds)
    {
        if (nanoseconds < Steps)
        {
            return (int)nanoseconds;
        }

        var octave = Math.Min(BitOperations.Log2((ulong)nanoseconds) - StepBits, Octaves - 1);
        var step = Math.Min((nanoseconds >> octave) - Steps, Steps - 1);
        return ((octave + 1) * Steps) + (int)step;
    }

    private static long UpperBound(int bucket)
    {
        var octave = (bucket / Steps) - 1;
        return octave < 0 ? bucket : ((long)(bucket % Steps) + Steps + 1) << octave;
    }
}

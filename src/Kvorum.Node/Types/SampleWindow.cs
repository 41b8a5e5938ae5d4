namespace Kvorum.Node;

/// <summary>A sliding window of durations, in microseconds. Samples not taken yet count as zero.</summary>
internal sealed class SampleWindow(int size)
{
    private readonly long[] _samples = new long[size];
    private int _next;

    public long Last { get; private set; }

    public long Lowest => Ranked(0);

    public long Median => Ranked(size / 2);

    /// <summary>The second-highest sample, which ignores a single outlier.</summary>
    public long High => Ranked(size - 2);

    public void Add(long microseconds)
    {
        Last = Math.Max(0, microseconds);
        _samples[_next] = Last;
        _next = (_next + 1) % size;
    }

    private long Ranked(int rank)
    {
        Span<long> sorted = stackalloc long[size];
        _samples.CopyTo(sorted);
        sorted.Sort();
        return sorted[rank];
    }
}

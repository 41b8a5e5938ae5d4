namespace Kvorum.Node;

/// <summary>The newest durations of something, in microseconds. Samples not taken yet count as zero.</summary>
internal sealed class SampleWindow(int size)
{
    private readonly long[] _samples = new long[size];
    private int _next;

    public long Last { get; private set; }

    public long Lowest => Ranked(0);

    public long Median => Ranked(size / 2);

    /// <summary>The highest but one, so that a single outlier does not count.</summary>
    public long High => Ranked(size - 2);

    public void Add(long microseconds)
    {
        Last = _samples[_next] = Math.Max(0, microseconds);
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

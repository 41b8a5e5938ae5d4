namespace Kvorum.Benchmarks;

internal static class Statistics
{
    /// <summary>Of an even number of values, the mean of the two in the middle.</summary>
    public static double Median(this IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    /// <summary>One of the values; infinity if there are none.</summary>
    public static double Percentile(this IEnumerable<double> values, int percent)
    {
        double[] sorted = [.. values.Order()];
        return sorted.Length == 0 ? double.PositiveInfinity : sorted[(long)sorted.Length * percent / 100];
    }
}

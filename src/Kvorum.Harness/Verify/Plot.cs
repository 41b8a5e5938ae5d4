namespace Kvorum.Harness.Verify;

/// <summary>
/// A set of time series with a bounded number of points. Each point is the maximum over an interval, and the interval
/// doubles whenever the run outgrows the point limit.
/// </summary>
internal sealed class Plot(string title, bool isLogarithmic = false)
{
    public const int PointsMax = 1_000;

    private int _stepSeconds = 1;

    public string Title => title;

    public bool IsLogarithmic => isLogarithmic;

    public SortedDictionary<string, List<(int Second, double Value)>> Series { get; } = new(StringComparer.Ordinal);

    public void Add(string name, TimeSpan time, double value)
    {
        while (time.TotalSeconds >= _stepSeconds * PointsMax)
        {
            _stepSeconds *= 2;
        }

        Series[name] = [.. (Series.GetValueOrDefault(name) ?? [])
            .Append((Second: (int)time.TotalSeconds, Value: value))
            .GroupBy(point => point.Second / _stepSeconds, (_, points) => points.MaxBy(point => point.Value))];
    }
}

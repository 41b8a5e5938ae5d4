namespace Kvorum.Harness.Verify;

/// <summary>Time series of bounded size. A point is the peak of an interval that doubles as the run goes on.</summary>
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

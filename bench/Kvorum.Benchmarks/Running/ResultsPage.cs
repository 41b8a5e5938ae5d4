namespace Kvorum.Benchmarks;

/// <summary>A Markdown page whose tables stand between markers.</summary>
internal sealed class ResultsPage(string path = ResultsPage.DefaultPath)
{
    public const string DefaultPath = "docs/benchmarks.md";

    private readonly string _loadBefore = LoadAverage();

    public string Path { get; } = File.Exists(path) ? path : throw new UsageException(
        $"Expected {path} with the markers of the table: run this in the repository's root.");

    public string Conditions =>
        $"{Environment.ProcessorCount} cores, load average {_loadBefore} before and {LoadAverage()} after.";

    public void Replace(string marker, string table)
    {
        var (begin, end) = ($"<!-- {marker} -->", $"<!-- /{marker} -->");
        var parts = File.ReadAllText(Path).Split([begin, end], StringSplitOptions.None);
        File.WriteAllText(Path, parts is [var before, _, var after]
            ? $"{before}{begin}\n{table}\n{end}{after}"
            : throw new InvalidDataException($"{Path}: expected the markers {begin} and {end}."));
    }

    private static string LoadAverage() => File.ReadAllText("/proc/loadavg").Split(' ')[0];
}

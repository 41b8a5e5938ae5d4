using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary>A page whose tables stand between markers; by default the manual's benchmarks.</summary>
internal sealed class ResultsPage(string path = "docs/benchmarks.md")
{
    private readonly string _path = File.Exists(path) ? path : throw new UsageException(
        $"Expected {path} with the markers of the table: run this in the repository's root.");

    public static string Machine => $"The machine has {Environment.ProcessorCount} cores "
        + $"({Regex.Match(File.ReadAllText("/proc/cpuinfo"), @"model name\s*: (.*)").Groups[1].Value}).";

    public bool NamesThisMachine => File.ReadAllText(_path)
        .ReplaceLineEndings("\n").Contains($"<!-- machine -->\n{Machine}", StringComparison.Ordinal);

    public void Replace(string marker, string table)
    {
        var (begin, end) = ($"<!-- {marker} -->", $"<!-- /{marker} -->");
        var parts = File.ReadAllText(_path).Split([begin, end], StringSplitOptions.None);
        File.WriteAllText(_path, parts is [var before, _, var after]
            ? $"{before}{begin}\n{table}\n{end}{after}"
            : throw new InvalidDataException($"{_path}: expected the markers {begin} and {end}."));
    }
}

using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary>The benchmarks page, whose tables stand between markers.</summary>
internal sealed class ResultsPage
{
    private const string DefaultPath = "docs/benchmarks.md";

    private readonly string _path = File.Exists(DefaultPath) ? DefaultPath : throw new UsageException(
        $"Expected {DefaultPath} with the markers of the table: run this in the repository's root.");

    public static string Machine => $"The machine has {Environment.ProcessorCount} cores "
        + $"({Regex.Match(File.ReadAllText("/proc/cpuinfo"), @"model name\s*: (.*)").Groups[1].Value}).";

    public void Replace(string marker, string table)
    {
        var (begin, end) = ($"<!-- {marker} -->", $"<!-- /{marker} -->");
        var parts = File.ReadAllText(_path).Split([begin, end], StringSplitOptions.None);
        File.WriteAllText(_path, parts is [var before, _, var after]
            ? $"{before}{begin}\n{table}\n{end}{after}"
            : throw new InvalidDataException($"{_path}: expected the markers {begin} and {end}."));
    }
}

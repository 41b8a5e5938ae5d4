using System.Text.RegularExpressions;

namespace Kvorum.Benchmarks;

/// <summary>A page whose tables stand between markers; by default the manual's benchmarks.</summary>
internal sealed class ResultsPage(string path = "docs/benchmarks.md")
{
    private readonly string _path = File.Exists(path) ? path : throw new UsageException(
        $"Expected {path} with the markers of the table: run this in the repository's root.");

    public static string Machine => $"The machine has {Environment.ProcessorCount} cores "
        + $"({Regex.Match(File.ReadAllText("/proc/cpuinfo"), @"model name\s*: (.*)").Groups[1].Value}).";

    /// <summary>Returns the text between a table's markers.</summary>
    public string Read(string marker) => Split(marker).Table.ReplaceLineEndings("\n").Trim();

    public void Replace(string marker, string table)
    {
        var (before, _, after) = Split(marker);
        File.WriteAllText(_path, $"{before}<!-- {marker} -->\n{table}\n<!-- /{marker} -->{after}");
    }

    private (string Before, string Table, string After) Split(string marker)
    {
        var (begin, end) = ($"<!-- {marker} -->", $"<!-- /{marker} -->");
        var parts = File.ReadAllText(_path).Split([begin, end], StringSplitOptions.None);
        return parts is [var before, var table, var after]
            ? (before, table, after)
            : throw new InvalidDataException($"{_path}: expected the markers {begin} and {end}.");
    }
}

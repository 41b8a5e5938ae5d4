using System.Globalization;

namespace Kvorum.Benchmarks;

/// <summary>The README's table: a few medians from the manual's tables, each with a verdict on Kvorum.</summary>
/// <remarks>It reads the published figures, because a run may measure only some of those tables.</remarks>
internal static class HeadlineTable
{
    /// <summary>A smaller difference between two medians is noise, as the manual's method says.</summary>
    private const double RatioMin = 1.25;

    private static readonly Row[] Rows =
    [
        new("cluster", "puts, 1,000 callers: per second", IsRate: true),
        new("cluster", "reads, 1,000 callers: per second", IsRate: true),
        new("failover", "killed leader: until a new put succeeds, ms"),
        new("failover", "frozen leader: until a new put succeeds, ms"),
        new("cluster", "400,000 puts: peak resident memory, MiB"),
        new("idle", "idle memory, MiB"),
    ];

    /// <summary>Returns the table, followed by the versions and rounds of the tables that it draws on.</summary>
    public static string From(ResultsPage manual)
    {
        var lines = Rows.Select(row => Line(row, manual.Read(row.Table)));
        var conditions = Rows.Select(row => manual.Read(row.Table).Split("\n\n")[^1]).Distinct();
        return $"| | etcd | Kvorum | Kvorum is |\n|---|--:|--:|---|\n{string.Join('\n', lines)}\n\n"
            + string.Join('\n', conditions);
    }

    private static string Line(Row row, string table)
    {
        var line = table.Split('\n').FirstOrDefault(one => one.StartsWith($"| {row.Name} |", StringComparison.Ordinal))
            ?? throw new InvalidDataException($"Expected the row '{row.Name}' in the manual's table {row.Table}.");

        // A cell starts with its median; a range or a ratio may follow.
        var cells = line.Split('|', StringSplitOptions.TrimEntries);
        var etcd = cells[2].Split(' ')[0];
        var kvorum = cells[3].Split(' ')[0];
        var verdict = row.IsRate ? Verdict(Number(kvorum) / Number(etcd)) : Verdict(Number(etcd) / Number(kvorum));
        return $"| {row.Name} | {etcd} | {kvorum} | {verdict} |";
    }

    /// <param name="advantage">The ratio of the medians, in the order that makes it above 1 if Kvorum wins.</param>
    private static string Verdict(double advantage) => advantage switch
    {
        >= RatioMin => "better",
        <= 1 / RatioMin => "worse",
        _ => "about the same",
    };

    private static double Number(string text) => double.Parse(text, NumberStyles.Number, CultureInfo.InvariantCulture);

    /// <param name="Table">The marker of the manual's table.</param>
    /// <param name="Name">The row's first cell.</param>
    /// <param name="IsRate">Whether a higher figure is better.</param>
    private sealed record Row(string Table, string Name, bool IsRate = false);
}

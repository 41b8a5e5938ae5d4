namespace Kvorum.Benchmarks;

/// <summary>Medians of several rounds as a Markdown table. Kvorum's cells also have their ratio to etcd's.</summary>
/// <remarks>Rows and columns stand in the order of their first figures.</remarks>
internal sealed class ComparisonTable
{
    private readonly List<(string Row, (string Size, string Store) Column, double Value)> _figures = [];

    /// <param name="size">The title of a group of columns; empty if there is only one.</param>
    public void Add(string row, string size, string store, double value)
    {
        _figures.Add((row, (size, store), value));
        Console.Error.WriteLine($"{TitleOf((size, store), isFirst: true)}: {row}: {Format(value)}");
    }

    public override string ToString()
    {
        var columns = _figures.Select(figure => figure.Column).Distinct().ToArray();
        var titles = columns.Select((column, i) => TitleOf(column, i == 0 || columns[i - 1].Size != column.Size));
        var rows = _figures.GroupBy(figure => figure.Row).Select(row =>
        {
            var medians = row.GroupBy(figure => figure.Column, figure => figure.Value)
                .ToDictionary(cell => cell.Key, cell => cell.Median());
            return $"| {row.Key} | {string.Join(" | ", columns.Select(column => Cell(medians, column)))} |";
        });
        return $"| | {string.Join(" | ", titles)} |\n|---|{string.Concat(columns.Select(_ => "--:|"))}\n"
            + string.Join('\n', rows);
    }

    /// <summary>Formats figures of etcd and one other store as medians, each with its range, and their ratio.</summary>
    public string ToStringWithSpread()
    {
        var rows = _figures.GroupBy(figure => figure.Row).Select(row =>
        {
            var values = row.ToLookup(figure => figure.Column.Store == Programs.Etcd, figure => figure.Value);
            var etcd = values[true].ToArray();
            var kvorum = values[false].ToArray();
            return $"| {row.Key} | {Spread(etcd)} | {Spread(kvorum)} | {Format(kvorum.Median() / etcd.Median())} |";
        });
        return $"| | etcd | Kvorum | Ratio |\n|---|--:|--:|--:|\n{string.Join('\n', rows)}";
    }

    private static string Spread(double[] values) =>
        $"{Format(values.Median())} ({Format(values.Min())}–{Format(values.Max())})";

    private static string TitleOf((string Size, string Store) column, bool isFirst) =>
        (isFirst && column.Size != "" ? $"{column.Size}: " : "")
        + column.Store switch { "rocksdb" => "RocksDB", "memory" => "Memory engine", var name => name };

    private static string Cell(Dictionary<(string, string), double> medians, (string Size, string Store) column) =>
        !medians.TryGetValue(column, out var value) ? ""
        : column.Store != Programs.Etcd && medians.GetValueOrDefault((column.Size, Programs.Etcd)) is > 0 and var etcd
            ? $"{Format(value)} ({Format(value / etcd)})"
        : Format(value);

    private static string Format(double value) => value switch
    {
        0 or >= 9.95 => $"{value:N0}",
        >= 0.995 => $"{value:N1}",
        _ => $"{value:N2}",
    };
}

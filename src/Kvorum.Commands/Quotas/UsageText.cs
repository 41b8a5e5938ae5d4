using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Health;
using Spectre.Console;

namespace Kvorum.Commands.Quotas;

/// <summary>Formats quotas and usage as a readable table, or as lines with plain numbers for scripts.</summary>
internal sealed class UsageText(string format)
{
    private readonly bool _isTable = format == OutputFormat.Table;

    public static JsonObject ToJson(PrefixUsage usage) => new JsonObject()
        .With(usage.IsKey ? "key" : "prefix", usage.Prefix).WithOptional("bytes", usage.Bytes)
        .WithOptional("keys", usage.Keys).WithOptional("limits", QuotaJson.Of(usage.Limits));

    public string Name(Bytes name) => _isTable && name.IsEmpty ? "''" : ByteText.Shown(name);

    public string Size(long? bytes) => _isTable && bytes is { } known ? SizeText.Of(known) : Count(bytes);

    public string Count(long? count) =>
        count?.ToString(_isTable ? "N0" : "D", CultureInfo.InvariantCulture) ?? (_isTable ? "-" : "");

    /// <summary>Formats a usage value. In table output, the value's limit is added, as in "3 of 10".</summary>
    public string Of(long used, long? max, Func<long?, string> show) =>
        _isTable && max is not null ? $"{show(used)} of {show(max)}" : show(used);

    public void Print(string[] headings, IReadOnlyList<string[]> rows, string whenEmpty)
    {
        if (!_isTable || rows.Count == 0)
        {
            foreach (var line in _isTable ? [whenEmpty] : rows.Select(row => string.Join(", ", row)))
            {
                Console.WriteLine(line);
            }

            return;
        }

        var table = Terminal.Table(headings);
        foreach (var row in rows)
        {
            table.AddRow(row.Select(cell => new Text(cell)));
        }

        Terminal.Output().Write(table);
    }
}

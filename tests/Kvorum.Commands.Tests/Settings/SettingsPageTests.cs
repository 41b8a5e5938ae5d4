using System.Text;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Tests.Settings;

/// <summary>The manual lists every setting, and every flag of etcd, as the program has it.</summary>
public sealed class SettingsPageTests
{
    private const string Begin = "<!-- settings: written by SettingsPageTests -->\n";
    private const string End = "<!-- settings: end -->\n";

    [Fact]
    public void The_guide_lists_every_setting_with_its_default() =>
        GeneratedPage.AssertCurrent("docs/guide/server.md", Begin, End, Table());

    [Fact]
    public void The_reference_lists_every_flag_of_etcd() =>
        GeneratedPage.AssertCurrent("docs/etcd-flags.md", Begin, End, EtcdTables());

    private static string Table()
    {
        var table = new StringBuilder("\n| Flag | Default | What |\n| --- | --- | --- |\n");
        foreach (var setting in ServeSettingsTable.All)
        {
            var value = setting.IsSwitch ? "" : $" {setting.ValueName.Replace("|", "\\|", StringComparison.Ordinal)}";
            table.Append($"| `{setting.Flag}{value}` | {setting.DefaultText} | {setting.Summary} |\n");
        }

        return table.Append('\n').ToString();
    }

    private static string EtcdTables()
    {
        var page = new StringBuilder();
        foreach (var rows in EtcdFlagTable.Rows.GroupBy(row => row.Treatment))
        {
            var title = rows.Key switch
            {
                Treatment.Honored => "Honoured",
                Treatment.Ignored => "Accepted with a warning",
                _ => $"{rows.Key}",
            };
            page.Append($"\n## {title}\n\n| Flags | Note |\n| --- | --- |\n");
            foreach (var row in rows)
            {
                var flags = row.Flags.Split(' ').Select(flag => $"`{flag.Split('=')[0]}`");
                page.Append($"| {string.Join(", ", flags)}{(row.Unless is null ? "" : $" (unless `{row.Unless}`)")} | ")
                    .Append($"{row.Note} |\n");
            }
        }

        return page.Append('\n').ToString();
    }
}

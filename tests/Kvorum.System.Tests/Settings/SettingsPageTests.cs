using System.Text;
using Kvorum.Cli.Serve;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Settings;

/// <summary>The page on running a server lists every setting as the program has it.</summary>
public sealed class SettingsPageTests
{
    private const string Begin = "<!-- settings: written by SettingsPageTests -->\n";
    private const string End = "<!-- settings: end -->\n";

    [Fact]
    public void The_guide_lists_every_setting_with_its_default() =>
        GeneratedPage.AssertCurrent("docs/guide/server.md", Begin, End, Table());

    private static string Table()
    {
        var table = new StringBuilder("\n| Flag | Environment | Default | What |\n| --- | --- | --- | --- |\n");
        foreach (var setting in ServeSettingsTable.All)
        {
            var value = setting.ValueName.Replace("|", "\\|", StringComparison.Ordinal);
            table.Append($"| `{setting.Flag} {value}` | `{setting.Variable}` | {setting.DefaultText} | ")
                .Append($"{setting.Summary} |\n");
        }

        return table.Append('\n').ToString();
    }
}

using System.Text.RegularExpressions;

namespace Kvorum.SystemTests;

/// <summary>The rules in deploy/prometheus.</summary>
[Trait("Campaign", "sample")]
public sealed class AlertRuleTests
{
    private static readonly string Rules = Repository.At("deploy/prometheus/alerts.yml");
    private static readonly string Cases = Path.ChangeExtension(Rules, "test.yml");

    [Fact]
    public async Task Every_alert_fires_for_its_fault_only()
    {
        Tool.Require("promtool", "Debian package promtool or prometheus");
        Assert.Equal(Names(Rules, @"alert: (\w+)"), Names(Cases, @"alertname=""(\w+)"));

        using var promtool =
            KvorumProcess.Start("promtool", ["test", "rules", Cases], new Dictionary<string, string>());

        Assert.True(await promtool.WaitForExitAsync(Wait.Usual) == 0, promtool.Output + promtool.Errors);
    }

    /// <summary>ReferencePageTests compares metrics.md with what a node exports.</summary>
    [Fact]
    public void The_rules_use_documented_metrics()
    {
        var used = Names(Rules, @"\b((?:kvorum|etcd|process)_\w+?)(?:_bucket)?\b");

        Assert.NotEmpty(used);
        string[] pages = ["docs/metrics.md", "docs/guide/backup.md", "docs/guide/archive.md"];
        Assert.Empty(used.Except(pages.SelectMany(Documented)));

        static SortedSet<string> Documented(string page) =>
            Names(Repository.At(page), @"`(\w+)`");
    }

    private static SortedSet<string> Names(string file, string pattern) => new(
        Regex.Matches(File.ReadAllText(file), pattern).Select(match => match.Groups[1].Value), StringComparer.Ordinal);
}

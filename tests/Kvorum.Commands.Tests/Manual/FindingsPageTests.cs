using System.Text.RegularExpressions;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Load;
using static Kvorum.Commands.Tests.Manual.PageNumbers;

namespace Kvorum.Commands.Tests.Manual;

/// <summary>
/// The codes and severities in the manual come from the sources. The page keeps each code's condition, and which table
/// it is in. KVORUM_REWRITE=1 regenerates the rest, and puts a new code into the first table.
/// </summary>
public sealed partial class FindingsPageTests
{
    private const string Page = "docs/findings.md";

    /// <summary>What the dashboard shows when there is no finding.</summary>
    private const string AllClear = "well";

    [Fact]
    public void The_manual_lists_exactly_the_findings_of_the_program()
    {
        var findings = InSources().Where(one => one.Code != AllClear).ToLookup(one => one.Code, one => one.Severity);
        var page = Repository.Read(Page);
        var rows = Row().Matches(page).ToDictionary(row => row.Groups["code"].Value);
        var doctorAt = page.IndexOf("<!-- doctor:", StringComparison.Ordinal);

        foreach (var table in new[] { "node", "doctor" })
        {
            var lines =
                from finding in findings
                let row = rows.GetValueOrDefault(finding.Key)
                where table == (row?.Index > doctorAt ? "doctor" : "node")
                let severities = string.Join(" or ", finding.Distinct().Order()).ToLowerInvariant()
                orderby finding.Max(), finding.Key
                select $"| `{finding.Key}` | {severities} | {row?.Groups["condition"]} |\n";
            GeneratedPage.AssertCurrent(
                Page, $"<!-- {table}: written by FindingsPageTests, except the conditions -->\n",
                $"<!-- {table}: end -->\n",
                $"\n| Code | Severity | Condition |\n|---|---|---|\n{string.Concat(lines)}\n");
        }

        Assert.All(findings, finding => Assert.True(
            rows.GetValueOrDefault(finding.Key)?.Groups["condition"].Length > 0,
            $"Write the condition of {finding.Key} in {Page}."));
    }

    [Fact]
    public void The_thresholds_are_current() => AssertCurrent(
        Page, "Findings",
        $"one log sync in {Constant("SyncTimes.SlowOneIn")} takes over {Seconds("SyncTimes.SlowSeconds")} |",
        $"a deadline below {Constant("NodeOptions.DefaultFairTimeoutMin")}, or",
        $"or the limit is below {Size(ProcessMemory.HeapBytesMin / 3 * 4)} |",
        $"uses {Constant("DiskFindings.QuotaPercentMax")}% of the quota",
        $"| {Constant("LimitFindings.ConnectionsPercentMax")}% of the client connections",
        $"fewer than {Constant("LimitFindings.FreeInodesMin")} free inodes",
        $"two intervals and {Seconds("BackupFindings.GraceSeconds")} |",
        $"archive is over {Seconds("ArchiveFindings.LagSecondsMax")} behind",
        $"expires within {Constant("CertificateExpiry.NoticeMax")} and",
        $"within 1/{Constant("CertificateExpiry.LifetimeParts")} of its lifetime",
        $"a write of at least {Constant("LostWrites.BytesMin")} bytes",
        $"or after {Constant("LostWrites.RememberedFor")} |",
        $"at least {NodeFindings.LagMin} entries behind",
        $"differ by more than {Constant("SettingFindings.ClocksApartMax")} |",
        $"at least {MirrorFindings.LagMin} revisions behind",
        $"exceeds both {Size(Constant("Notes.HistoryBytesMin"))} and {Constant("Notes.HistoryPerLiveMin")} times",
        $"at most {Seconds("Forecast.DueSecondsMax")} away, and at most {Constant("Forecast.WindowsMax")} times");

    private static TimeSpan Seconds(string constant) => TimeSpan.FromSeconds((double)Constant(constant));

    /// <summary>Each place where a severity is followed by a code. One that cannot be read fails the test.</summary>
    private static List<(string Code, Severity Severity)> InSources()
    {
        var sources = Repository.SourceFiles().Where(path => Regex.IsMatch(path, @"^src/Kvorum\.(Server|Commands)"))
            .Select(Repository.Read).ToList();
        var constants = sources.SelectMany(source => CodeConstant().Matches(source))
            .ToLookup(constant => constant.Groups[1].Value, constant => constant.Groups[2].Value);
        List<(string, Severity)> found = [];
        foreach (var source in sources)
        {
            Assert.DoesNotMatch(UnreadableFinding(), source);
            foreach (var place in SeverityAndCode().Matches(source).Where(place => place.Value != "severity, code,"))
            {
                var (severity, code) = (place.Groups["severity"].Value, place.Groups["code"].Value);
                var choice = severity is "severity" ? Regex.Match(source, "var severity = [^;]+").Value : severity;
                var severities = Captures(choice, @"Severity\.(\w+)").Select(Enum.Parse<Severity>).ToArray();
                string[] codes = [.. Captures(code, "\"([a-z0-9-]+)\""), .. constants[code.Split('.')[^1]]];
                Assert.True(severities.Length > 0 && codes.Length > 0, $"Expected a severity and a code: {place}");
                found.AddRange(codes.SelectMany(_ => severities, ValueTuple.Create));
            }
        }

        return found;
    }

    private static string[] Captures(string text, string pattern) =>
        [.. Regex.Matches(text, pattern).Select(match => match.Groups[1].Value)];

    [GeneratedRegex(@"(?<severity>(Severity\.\w+ : )?\bSeverity\.\w+|(?<=[(,]\s*)severity),\s+(?<code>[^,;]+),")]
    private static partial Regex SeverityAndCode();

    [GeneratedRegex(@"new Finding\((?!\s*([^,]*Severity\.\w+|severity),)")]
    private static partial Regex UnreadableFinding();

    [GeneratedRegex("const string (\\w+) = \"([a-z0-9-]+)\";")]
    private static partial Regex CodeConstant();

    [GeneratedRegex(@"^\| `(?<code>[^`]+)` \| [^|\n]+ \| (?<condition>.*) \|$", RegexOptions.Multiline)]
    private static partial Regex Row();
}

using System.Globalization;
using System.Text;

namespace Kvorum.Harness.Report;

/// <summary>The description of the tested cluster in the report's header.</summary>
/// <param name="Faults">How the faults were injected.</param>
internal sealed record Setting(
    IReadOnlyList<(string Name, string Url)> Nodes, string Version, string Faults, DateTimeOffset At);

/// <summary>Formats the complete report as Markdown.</summary>
internal static class ReportText
{
    public static string PictureName(Experiment experiment) =>
        string.Create(CultureInfo.InvariantCulture, $"experiment-{experiment.Number:00}.svg");

    public static string Of(Setting setting, IReadOnlyList<TrialResult> results)
    {
        var text = new StringBuilder();
        var good = results.Count(result => result.IsAsExpected);
        text.AppendLine(CultureInfo.InvariantCulture, $"# Lab report: a Kvorum cluster of {setting.Nodes.Count} nodes");
        text.AppendLine().AppendLine(
            CultureInfo.InvariantCulture, $"**{good} of {results.Count} experiments went as expected.**").AppendLine();
        text.AppendLine("| | |").AppendLine("| --- | --- |");
        AddRow(text, "Nodes", string.Join(", ", setting.Nodes.Select(node => $"{node.Name} ({node.Url})")));
        AddRow(text, "Version", setting.Version);
        AddRow(text, "Created on", setting.At.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture));
        AddRow(text, "Faults injected by", setting.Faults);
        text.AppendLine();
        AddSummary(text, results);
        AddMethod(text);
        foreach (var result in results)
        {
            AddExperiment(text, result);
        }

        return text.ToString();
    }

    /// <summary>Formats an experiment's key measurements for one table cell.</summary>
    public static string FiguresOf(TrialResult result) =>
        string.Join("; ", result.Figures.Where(figure => figure.Name != Trial.WritesFigure).Select(
            figure => $"{char.ToLowerInvariant(figure.Name[0])}{figure.Name[1..]} {figure.Value}"));

    private static void AddSummary(StringBuilder text, IReadOnlyList<TrialResult> results)
    {
        text.AppendLine("| # | Experiment | Result | Figures |").AppendLine("| ---: | --- | --- | --- |");
        foreach (var result in results)
        {
            AddRow(
                text,
                result.Experiment.Number.ToString(CultureInfo.InvariantCulture),
                result.Experiment.Title,
                result.IsAsExpected ? "as expected" : $"**{result.Verdict}**",
                FiguresOf(result));
        }

        text.AppendLine();
    }

    private static void AddMethod(StringBuilder text)
    {
        text.AppendLine("## Method").AppendLine();
        text.AppendLine(
            """
            Every node's role and term (`GET /`) were polled twenty times per second, which limits the precision of the
            times below. Log lengths and indexes come from `GET /admin/status`. Each client wrote to one node with
            `POST /keys/...`. A write is *acknowledged* (204), *refused* (it had no effect), or its outcome is
            *unknown*. The final state was checked with a local read on each node.

            Each timeline has one lane per node: its role and term above, and its writes below, at the time they were
            sent. A violet band marks a partition. Numbered lines are the steps under *What was done*.

            """);
    }

    private static void AddExperiment(StringBuilder text, TrialResult result)
    {
        var experiment = result.Experiment;
        text.AppendLine(CultureInfo.InvariantCulture, $"## {experiment.Number}. {experiment.Title}").AppendLine();
        text.AppendLine(CultureInfo.InvariantCulture, $"**Question.** {experiment.Question}").AppendLine();
        text.AppendLine("**What was done.**").AppendLine();
        for (var i = 0; i < result.Actions.Count; i++)
        {
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"{i + 1}. {Trial.Seconds(result.Actions[i].At)}: {result.Actions[i].Text}");
        }

        text.AppendLine().AppendLine(
            CultureInfo.InvariantCulture, $"![Timeline of experiment {experiment.Number}]({PictureName(experiment)})");
        text.AppendLine().AppendLine("| Expected | Seen | |").AppendLine("| --- | --- | --- |");
        foreach (var (expected, seen, isMet) in result.Expectations)
        {
            AddRow(text, expected, seen, isMet ? "✓" : "**✗**");
        }

        text.AppendLine();
        if (result.Figures.Count > 0)
        {
            text.AppendLine("| Figure | |").AppendLine("| --- | ---: |");
            foreach (var (name, value) in result.Figures)
            {
                AddRow(text, name, value);
            }

            text.AppendLine();
        }

        text.AppendLine(CultureInfo.InvariantCulture, $"**Verdict: {result.Verdict}.**").AppendLine();
    }

    private static void AddRow(StringBuilder text, params string[] cells) =>
        text.AppendLine(CultureInfo.InvariantCulture, $"| {string.Join(" | ", cells.Select(Cell))} |");

    /// <summary>Escapes text, such as a node's error message, so that it cannot break the Markdown table.</summary>
    private static string Cell(string text) =>
        text.ReplaceLineEndings(" ")
            .Replace("|", "\\|", StringComparison.Ordinal)
            .Replace("<", "&lt;", StringComparison.Ordinal);
}

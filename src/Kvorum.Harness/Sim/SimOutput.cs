using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Commands;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>Prints a sweep's results as text or JSON.</summary>
internal sealed class SimOutput(ulong firstSeed, int runsPerSeed, int workers, string format)
{
    /// <summary>The maximum number of fault or coverage counters in the text output. JSON includes all.</summary>
    private const int NamesMax = 12;

    public void Print(SweepTotals totals, TimeSpan elapsed, IReadOnlyList<Finding> findings)
    {
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, Json(totals, elapsed, findings));
            return;
        }

        var times = runsPerSeed > 1 ? $", each {runsPerSeed} times with equal trace hashes" : "";
        Console.WriteLine(
            $"{SimProgress.Text(totals.Seeds)} seeds from {firstSeed}{times}: {totals.Failures.Count} violations");
        Console.WriteLine();
        Line("simulated", $"{SimProgress.Text(totals.SimulatedSeconds)} in {SimProgress.Text(elapsed.TotalSeconds)}: "
            + $"{SimProgress.Text((long)Speed(totals, elapsed))}x real time on {workers} threads");
        Line("operations", $"{SimProgress.Text(totals.Operations)} checked, {SimProgress.Text(totals.Events)} events");
        Line("faults", $"{SimProgress.Text(totals.Injected.Values.Sum())}: {Names(totals.Injected)}");
        Line("coverage", $"{totals.CoverageCounts.Count} reached: {Names(totals.CoverageCounts)}");
        Line("safe halts", SimProgress.Text(totals.SafeHalts));
        Line("hash", $"{totals.Hash:x16}");
        foreach (var finding in findings)
        {
            Print(finding);
        }
    }

    private static void Print(Finding finding)
    {
        var violation = finding.Result.Violation!;
        Console.WriteLine();
        var when = $"seed {finding.Result.Plan.Seed} broke {violation.Rule} at {Seconds(violation.At)}";
        Console.WriteLine($"VIOLATION: {when}: {violation.Explanation}");
        Line("replay", finding.Replay);
        if (finding.ScenarioFile is { } scenario)
        {
            var plan = finding.Smallest.Plan;
            Line("scenario", $"{scenario} ({plan.Faults.Count} faults and {plan.Operations.Count} operations, "
                + $"shrunk from {finding.Result.Plan.Faults.Count} and {finding.Result.Plan.Operations.Count})");
            Line("", $"kvorum sim --scenario {scenario}");
        }

        if (finding.PageFile is { } page)
        {
            Line("page", page);
        }
    }

    private static void Line(string name, string text) => Console.WriteLine($"  {name,-11} {text}");

    private static string Names(IReadOnlyDictionary<string, long> counts)
    {
        var most = counts.OrderByDescending(count => count.Value).ThenBy(count => count.Key, StringComparer.Ordinal);
        var told = most.Take(NamesMax).Select(count => $"{count.Key} {SimProgress.Text(count.Value)}");
        var names = string.Join(", ", told);
        return counts.Count > NamesMax ? names + ", …" : names;
    }

    private static double Speed(SweepTotals totals, TimeSpan elapsed) => totals.SimulatedSeconds / elapsed.TotalSeconds;

    private static string Seconds(long microseconds) =>
        string.Create(CultureInfo.InvariantCulture, $"{microseconds / 1e6:0.000000} s");

    private string Json(SweepTotals totals, TimeSpan elapsed, IReadOnlyList<Finding> findings) =>
        OutputFormat.Document(new JsonObject
        {
            ["first_seed"] = firstSeed,
            ["seeds"] = totals.Seeds,
            ["runs"] = totals.Runs,
            ["simulated_seconds"] = Math.Round(totals.SimulatedSeconds, 3),
            ["elapsed_seconds"] = Math.Round(elapsed.TotalSeconds, 3),
            ["times_real_time"] = Math.Round(Speed(totals, elapsed), 1),
            ["threads"] = workers,
            ["operations"] = totals.Operations,
            ["events"] = totals.Events,
            ["safe_halts"] = totals.SafeHalts,
            ["hash"] = $"{totals.Hash:x16}",
            ["faults"] = totals.Injected.ToJson(count => count.Key, count => count.Value),
            ["marks"] = totals.CoverageCounts.ToJson(count => count.Key, count => count.Value),
            ["violations"] = findings.Select(Json).ToJson(),
        });

    private static JsonObject Json(Finding finding) => new()
    {
        ["seed"] = finding.Result.Plan.Seed,
        ["rule"] = finding.Result.Violation?.Rule,
        ["at_us"] = finding.Result.Violation?.At,
        ["explanation"] = finding.Result.Violation?.Explanation,
        ["replay"] = finding.Replay,
        ["scenario"] = finding.ScenarioFile,
        ["page"] = finding.PageFile,
    };
}

/// <summary>A failing seed, with its shrunk plan and the files written for it.</summary>
/// <param name="Result">The seed's original result.</param>
/// <param name="Smallest">The result of the shrunk plan, or the original result if it was not shrunk.</param>
/// <param name="Replay">The command that runs the seed again.</param>
/// <param name="ScenarioFile">The smallest plan as text; null when not written.</param>
/// <param name="PageFile">The smallest plan's history as a page; null when not written.</param>
internal sealed record Finding(
    SimResult Result, SimResult Smallest, string Replay, string? ScenarioFile, string? PageFile);

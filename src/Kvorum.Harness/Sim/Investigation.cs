using System.Diagnostics;
using System.Globalization;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>
/// Produces what is needed to debug a failing simulation seed: a command that replays it, a minimized scenario file,
/// and an HTML page that shows its history of operations.
/// </summary>
/// <param name="directory">Where the files go.</param>
/// <param name="workers">The number of parallel runs during shrinking.</param>
/// <param name="scenario">Name or file of the scenario that ran instead of a seed.</param>
/// <param name="replayOptions">The command-line options that overrode the seed's settings.</param>
internal sealed class Investigation(
    string directory, bool isShrinking, int workers, string? scenario = null, string replayOptions = "")
{
    /// <summary>The time limit for shrinking a failing simulation to a smaller one that still fails.</summary>
    private static readonly TimeSpan ShrinkMax = TimeSpan.FromMinutes(1);

    public Finding Make(SimResult failure, CancellationToken cancel)
    {
        var plan = failure.Plan;
        var seed = plan.Seed.ToString(CultureInfo.InvariantCulture);
        var smallest = failure;
        if (isShrinking && failure.Violation?.Rule != "determinism")
        {
            Console.Error.WriteLine($"Shrinking seed {seed} for at most {ShrinkMax.TotalSeconds:0} s …");
            var clock = Stopwatch.StartNew();
            bool IsOver() => clock.Elapsed > ShrinkMax || cancel.IsCancellationRequested;
            smallest = new Shrinker(Simulation.RunUntil, IsOver, workers: workers).Shrink(failure);
        }

        Directory.CreateDirectory(directory);
        var name = scenario is null
            ? $"kvorum-sim-{seed}"
            : Path.GetFileNameWithoutExtension(scenario) + "-shrunk"; // Never overwrite the original scenario.
        var file = Path.Combine(directory, name + ".txt");
        var rule = failure.Violation!.Rule;
        var story = new[] { $"Violates {rule}: {smallest.Violation!.Explanation}" };
        var small = new Scenario($"seed {seed} breaks {rule}", [], story, smallest.Plan);
        File.WriteAllText(file, ScenarioText.Format(small));
        var page = Path.Combine(directory, name + ".html");
        var again = $"kvorum sim --scenario {file}";
        File.WriteAllText(
            page, HistoryPage.Write(smallest.History, smallest.Plan.Faults, VerdictOf(smallest), again));
        return new Finding(failure, smallest, Replay(seed), file, page);
    }

    private string Replay(string seed) =>
        scenario is null ? $"kvorum sim --seed {seed}{replayOptions}" : $"kvorum sim --scenario {scenario}";

    /// <summary>
    /// Returns the verdict of the first history checker that failed. If none failed, builds a verdict from the violated
    /// invariant.
    /// </summary>
    private static Verdict VerdictOf(SimResult result)
    {
        var violation = result.Violation!;
        return result.Verdicts.FirstOrDefault(verdict => verdict.Kind != VerdictKind.Valid)
            ?? new Verdict("rules", VerdictKind.Violation, violation.Rule, violation.Explanation, []);
    }
}

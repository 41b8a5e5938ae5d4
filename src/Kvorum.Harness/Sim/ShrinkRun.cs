using System.Diagnostics;
using System.Globalization;
using Kvorum.Commands;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>
/// For each seeded (deliberately injected) bug, finds the first simulation seed that fails, and shrinks its plan to a
/// smaller one that still fails. Reports the resulting size and the time taken.
/// </summary>
/// <param name="seed">The first seed to try for each bug.</param>
/// <param name="directory">The directory for the shrunk scenarios; null to write none.</param>
/// <param name="mustPassWithoutMutant">
/// Whether to accept only plans that pass when the bug is disabled. If so, simulations run one at a time, because
/// enabling a bug affects the whole process.
/// </param>
internal sealed class ShrinkRun(
    ulong seed, int workers, TimeSpan timeMax, string? directory, bool mustPassWithoutMutant)
{
    /// <returns>The exit code: success if every plan was shrunk to the target size within the time limit.</returns>
    public int Run(string? only, CancellationToken cancel)
    {
        var wanted = MutantRun.Wanted(only, "shrinking");
        var rows = new List<(int Faults, int Operations, double Seconds)>();
        Console.WriteLine($"First failing seeds starting at {seed}, at most {timeMax.TotalSeconds:0} s each.");
        Console.WriteLine($"{"NO",3}  {"SEED",6} {"RULE",-20} {"FAULTS",-12} {"OPERATIONS",-12} {"TIME",8} {"RUNS",6}");
        foreach (var mutant in wanted)
        {
            if (cancel.IsCancellationRequested)
            {
                break;
            }

            MutantCatalog.SwitchOn(mutant.Number);
            var found = MutantHunt.Hunt(mutant.Number, seed, mutant.SeedsMax, workers, cancel);
            if (found.Seed is { } failing)
            {
                rows.Add(Shrink(mutant, failing, cancel));
            }
            else
            {
                var why = found.Violation is null ? "survived" : "found without a seed";
                Console.WriteLine($"{mutant.Number,3}  {"–",6} {why}");
            }

            MutantCatalog.SwitchOn(0);
        }

        Summarise(rows);
        return rows.Count > 0 && rows.All(IsReadable) ? ExitCode.Done : ExitCode.Failed;
    }

    private (int Faults, int Operations, double Seconds) Shrink(Mutant mutant, ulong failing, CancellationToken cancel)
    {
        var plan = Simulation.Plan(failing);
        var failure = Simulation.Run(plan with { Settings = plan.Settings with { Mutant = mutant.Number } });
        var rule = failure.Violation!.Rule;
        var clock = Stopwatch.StartNew();
        bool IsOver() => clock.Elapsed > timeMax || cancel.IsCancellationRequested;
        Func<SimPlan, long, SimResult> run = Simulation.RunUntil;
        if (mustPassWithoutMutant)
        {
            run = (wanted, end) => RunBoth(mutant, rule, wanted, end);
        }

        var shrinker = new Shrinker(run, IsOver, workers: mustPassWithoutMutant ? 1 : workers);
        var small = shrinker.Shrink(failure);
        var seconds = clock.Elapsed.TotalSeconds;
        var faults = small.Plan.Faults.Count;
        var operations = small.Plan.Operations.Count;
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{mutant.Number,3}  {failing,6} {rule,-20} {$"{plan.Faults.Count} → {faults}",-12} "
                + $"{$"{plan.Operations.Count} → {operations}",-12} {seconds,6:0.0} s {shrinker.Runs,6}"));
        if (directory is not null)
        {
            Directory.CreateDirectory(directory);
            var settings = small.Plan.Settings with { Mutant = 0 };
            string[] story = [$"Violates {rule}: {small.Violation!.Explanation}"];
            var scenario = new Scenario(
                $"a node that {mutant.Bug}", [mutant.Number], story, small.Plan with { Settings = settings });
            File.WriteAllText(
                Path.Combine(directory, $"mutant-{mutant.Number}.txt"), ScenarioText.Format(scenario));
        }

        return (faults, operations, seconds);
    }

    /// <summary>
    /// Runs a plan with the injected bug enabled. If the plan violates <paramref name="rule"/>, runs it again with the
    /// bug disabled, and reports the violation only if that second run passes.
    /// </summary>
    private static SimResult RunBoth(Mutant mutant, string rule, SimPlan plan, long end)
    {
        var result = Simulation.RunUntil(plan, end);
        if (result.Violation?.Rule != rule)
        {
            return result;
        }

        MutantCatalog.SwitchOn(0);
        var shipped = Simulation.Run(plan);
        MutantCatalog.SwitchOn(mutant.Number);
        return shipped.Violation is null ? result : result with { Violation = null };
    }

    private static bool IsReadable((int Faults, int Operations, double Seconds) row) =>
        row.Faults <= Shrinker.FaultsGoal && row.Operations <= Shrinker.OperationsGoal;

    private static void Summarise(List<(int Faults, int Operations, double Seconds)> rows)
    {
        if (rows.Count == 0)
        {
            return;
        }

        var readable = rows.Count(IsReadable);
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{readable} of {rows.Count} to at most {Shrinker.FaultsGoal} faults and {Shrinker.OperationsGoal} "
                + $"operations; median (most) {Median(rows.Select(row => (double)row.Faults)):0} "
                + $"({rows.Max(row => row.Faults)}) faults, {Median(rows.Select(row => (double)row.Operations)):0} "
                + $"({rows.Max(row => row.Operations)}) operations, {Median(rows.Select(row => row.Seconds)):0.0} s."));
    }

    private static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToArray();
        return sorted[sorted.Length / 2];
    }
}

using System.CommandLine;
using Kvorum.Commands;
using Kvorum.Commands.Serve;
using Kvorum.Harness.Sim;
using Kvorum.Simulator;

namespace Kvorum.Harness.Verify;

/// <summary>'kvorum verify': reproduces the published test results, with one subcommand per claim.</summary>
internal static class VerifyCommand
{
    private const long SimulationSeeds = 2_000;
    private const long DeterminismSeeds = 100;
    private const long JudgeHistories = 100_000;

    public static Command Create() =>
        new(
            "verify",
            "Reproduce the published test results. Exits with 1 on a failure.")
        {
            CreateSimulation(),
            CreateDeterminism(),
            CreateMutants(),
            CreateCheckerValidation(),
            CreateShrinking(),
            new VerifyClusterCommand(),
        };

    /// <summary>Creates the command that checks seeds for violations and for repeatable traces.</summary>
    private static Command CreateSimulation()
    {
        var options = new SimOptions();
        var command = new Command(
            "simulation", "Run each seed twice, checking for violations and equal trace hashes. [default: 2000 seeds]");
        options.AddTo(command);
        command.SetAction((parsed, _) => Interruption.RunAsync(async stop =>
        {
            var seed = options.Seed(parsed);
            var seeds = options.Seeds(parsed) ?? (options.Time(parsed) is null ? SimulationSeeds : long.MaxValue);
            var workers = options.Workers(parsed);
            var sweep = new SweepOptions(seed, seeds, workers, RunsPerSeed: 2);
            var run = new SweepRun(sweep, wanted => Simulation.Plan(wanted), options.Time(parsed));
            var investigation = new Investigation(options.Directory(parsed), isShrinking: true, workers);
            var (totals, elapsed) = await run.RunAsync("verify simulation", stop).ConfigureAwait(false);
            var findings = totals.Failures.Select(failure => investigation.Make(failure, stop)).ToArray();
            new SimOutput(seed, sweep.RunsPerSeed, workers, options.Format(parsed)).Print(totals, elapsed, findings);
            return findings.Length == 0 && totals.Seeds > 0 && HasSeenAll(totals) ? ExitCode.Done : ExitCode.Failed;
        }));
        return command;
    }

    /// <summary>
    /// Whether the simulation runs together reached every expected coverage point. Prints the points that were missed.
    /// </summary>
    private static bool HasSeenAll(SweepTotals totals)
    {
        var missed = ExpectedCoverage.MissedBy(totals);
        if (missed.Count > 0)
        {
            Console.Error.WriteLine(
                $"{SimProgress.Text(totals.Seeds)} seeds should reach all {ExpectedCoverage.All.Count} coverage "
                + $"points, but missed: {string.Join(", ", missed)}.");
        }

        return missed.Count == 0;
    }

    /// <summary>Creates the command that checks that a seed gives the same trace in every process and build.</summary>
    private static Command CreateDeterminism()
    {
        var options = new SimOptions();
        var other = SimOptions.Optional(
            "--other", "DLL", "Also compare with this kvorum.dll, such as a Debug build.");
        var command = new Command(
            "determinism",
            "Compare trace hashes across processes, with and without tiered compilation. [default: 100 seeds]");
        options.AddSeedsTo(command);
        command.Add(other);
        command.SetAction((parsed, _) => Interruption.RunAsync(async stop =>
        {
            var comparison = new ProcessComparison(
                options.Seed(parsed), options.Seeds(parsed) ?? DeterminismSeeds, options.Workers(parsed));
            var isEqual = await comparison.RunAsync(parsed.GetValue(other), options.Format(parsed), stop)
                .ConfigureAwait(false);
            return isEqual ? ExitCode.Done : ExitCode.Failed;
        }));
        return command;
    }

    /// <summary>Creates the command that checks that every seeded bug is found.</summary>
    private static Command CreateMutants()
    {
        var options = new SimOptions();
        var only = SimOptions.Optional("--mutants", "LIST", "Seeded bugs to run, such as 1-24,31. [default: all]");
        var command = new Command(
            "mutants", "Enable each seeded bug in turn and count the seeds needed to find it.");
        options.AddHuntTo(command);
        command.Add(only);
        command.SetAction((parsed, _) => Interruption.RunAsync(stop => new MutantRun(
            options.Seed(parsed), options.Seeds(parsed), options.Time(parsed), options.Workers(parsed))
            .RunAsync(parsed.GetValue(only), options.Format(parsed), stop)));
        return command;
    }

    /// <summary>Creates the command that validates the history checkers.</summary>
    private static Command CreateCheckerValidation()
    {
        var options = new SimOptions();
        var histories = SimOptions.Optional(
            "--histories", "N", "Small histories per checker. [default: 100000]");
        var command = new Command(
            "judges",
            "Test each history checker against brute force and planted anomalies.");
        options.AddSeedTo(command);
        command.Add(histories);
        command.SetAction((parsed, _) => Interruption.RunAsync(stop => new CheckerValidationRun(
            options.Seed(parsed),
            SimOptions.Number(parsed, histories, CheckerValidationRun.HistoriesMax) ?? JudgeHistories)
            .RunAsync(options.Format(parsed), stop)));
        return command;
    }

    /// <summary>Creates the command that checks that failing seeds quickly shrink to readable plans.</summary>
    private static Command CreateShrinking()
    {
        var options = new SimOptions();
        var only = SimOptions.Optional("--mutants", "LIST", "Seeded bugs to run, such as 1-24,31. [default: all]");
        var seconds = SimOptions.Optional("--seconds", "N", "Time limit per seeded bug. [default: 60]");
        var scenarios = SimOptions.Optional("--scenarios", "DIR", "Directory for the shrunk plans.");
        var forMuseum = new Option<bool>("--for-museum")
        {
            Description = "Accept only plans that pass without the seeded bug; runs serially.",
        };
        var command = new Command(
            "shrinking", "Shrink the first failing seed of each seeded bug to at most 10 faults and 20 operations.");
        options.AddSearchTo(command);
        foreach (var option in (Option[])[only, seconds, scenarios, forMuseum])
        {
            command.Add(option);
        }

        command.SetAction((parsed, _) => Interruption.RunAsync(stop =>
        {
            var time = TimeSpan.FromSeconds(SimOptions.Number(parsed, seconds, 86_400, Amount.Seconds) ?? 60);
            var run = new ShrinkRun(
                options.Seed(parsed), options.Workers(parsed), time,
                PathArgument.Read("--scenarios", parsed.GetValue(scenarios)), parsed.GetValue(forMuseum));
            return Task.Run(() => run.Run(parsed.GetValue(only), stop), CancellationToken.None);
        }));
        return command;
    }
}

using System.CommandLine;
using Kvorum.Commands;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>'kvorum sim': simulates clusters under faults drawn from seeds, and checks each run.</summary>
internal static class SimCommand
{
    private const long SeedsDefault = 100;

    private const int RateMax = 1000;

    private static readonly Option<string?> Scenario = SimOptions.Optional(
        "--scenario", "NAME", "Run a scenario instead of seeds: a name from --list, or a file.");

    private static readonly Option<string?> Nodes = SimOptions.Optional(
        "--nodes", "N", $"Voters per cluster, 1 to {SimSettings.VotersMax}. [default: from the seed]");

    private static readonly Option<string?> Rate = SimOptions.Optional(
        "--rate", "N", $"Client operations per simulated second, 1 to {RateMax}. [default: from the seed]");

    private static readonly Option<string?> Trace = SimOptions.Optional(
        "--trace", "FILE",
        "Record one seed or scenario for the dashboard's Time view; plain text if FILE ends in .txt.");

    private static readonly Option<bool> Hashes = new("--hashes")
    {
        Description = "Print each seed and its trace hash.",
        Hidden = true,
    };

    private static readonly Option<bool> Script = new("--script")
    {
        Description = "Run a cluster that follows commands from standard input; records the dashboard's tours.",
        Hidden = true,
    };

    private static readonly Option<bool> WindowsDisk = new("--windows-disk")
    {
        Description = "Give the disks the rules of Windows for open files.",
    };

    private static readonly Option<bool> List = new("--list") { Description = "List the built-in scenarios." };

    private static readonly Option<string?> FailuresMax = SimOptions.Optional(
        "--failures-max", "N", "Stop after this many failing seeds. [default: 1]");

    private static readonly Option<bool> KeepLarge = new("--no-shrink")
    {
        Description = "Do not shrink a failing seed.",
    };

    public static Command Create()
    {
        var options = new SimOptions();
        var command = new Command(
            "sim",
            "Run the production code under simulated faults and check client histories. Exits with 1 on a violation.");
        options.AddTo(command);
        Option[] own = [Scenario, Nodes, Rate, WindowsDisk, Trace, List, FailuresMax, KeepLarge, Hashes, Script];
        foreach (var option in own)
        {
            command.Add(option);
        }

        command.SetAction((parsed, _) =>
            Interruption.RunAsync(stop => RunAsync(options, parsed, stop)));
        return command;
    }

    private static async Task<int> RunAsync(SimOptions options, ParseResult parsed, CancellationToken cancel)
    {
        if (parsed.GetValue(List))
        {
            SimScenarios.Print();
            return ExitCode.Done;
        }

        if (parsed.GetValue(Script))
        {
            using var output = Console.OpenStandardOutput();
            ScriptedRun.Serve(Console.In, output);
            return ExitCode.Done;
        }

        var seed = options.Seed(parsed);
        Func<ulong, SimPlan> plan = Planner(parsed);
        var count = SeedsOf(options, parsed);
        if (parsed.GetValue(Scenario) is { } scenario)
        {
            var read = OnChosenDisk(parsed, SimScenarios.Read(scenario));
            seed = read.Seed;
            plan = _ => read;
            count = 1;
        }

        var investigation = new Investigation(
            options.Directory(parsed), !parsed.GetValue(KeepLarge), options.Workers(parsed), parsed.GetValue(Scenario),
            ReplayOptions(parsed));
        using var trace = TraceFile.Open(parsed.GetValue(Trace), count, parsed.GetValue(Scenario));
        var workers = count == 1 ? 1 : options.Workers(parsed);
        var failuresMax = (int)(SimOptions.Number(parsed, FailuresMax, int.MaxValue) ?? 1);
        var sweep = new SweepOptions(seed, count, workers, FailuresMax: failuresMax);
        var run = new SweepRun(sweep, plan, options.Time(parsed))
        {
            Run = trace is null ? static wanted => Simulation.Run(wanted) : trace.Run,
            OnSeed = parsed.GetValue(Hashes) ? PrintHash : null,
        };
        var (totals, elapsed) = await run.RunAsync("sim", cancel).ConfigureAwait(false);
        var findings = totals.Failures.Select(failure => investigation.Make(failure, cancel)).ToArray();
        new SimOutput(seed, 1, workers, options.Format(parsed)).Print(totals, elapsed, findings);
        return findings.Length == 0 ? ExitCode.Done : ExitCode.Failed;
    }

    private static long SeedsOf(SimOptions options, ParseResult parsed)
    {
        if (options.Seeds(parsed) is { } seeds)
        {
            return seeds;
        }

        return options.Time(parsed) is not null ? long.MaxValue : options.HasSeed(parsed) ? 1 : SeedsDefault;
    }

    private static Func<ulong, SimPlan> Planner(ParseResult parsed)
    {
        var nodes = (int?)SimOptions.Number(parsed, Nodes, SimSettings.VotersMax);
        var rate = (int?)SimOptions.Number(parsed, Rate, RateMax);
        return seed => OnChosenDisk(parsed, Simulation.Plan(seed, nodes, rate));
    }

    private static SimPlan OnChosenDisk(ParseResult parsed, SimPlan plan) =>
        parsed.GetValue(WindowsDisk) ? plan with { Settings = plan.Settings with { HasWindowsDisk = true } } : plan;

    /// <summary>Formats the options that must be repeated to reproduce a seed's run.</summary>
    private static string ReplayOptions(ParseResult parsed) => string.Concat(
        new[] { Nodes, Rate }.Where(option => parsed.GetValue(option) is not null)
            .Select(option => $" {option.Name} {parsed.GetValue(option)}"))
        + (parsed.GetValue(WindowsDisk) ? $" {WindowsDisk.Name}" : "");

    private static void PrintHash(ulong seed, SimResult result) => Console.WriteLine($"{seed} {result.TraceHash:x16}");
}

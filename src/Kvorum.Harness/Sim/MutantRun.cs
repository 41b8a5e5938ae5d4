using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Commands;
using Kvorum.Commands.Serve;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>
/// For each deliberately injected bug (mutant) in turn, searches for a random seed with which the simulation fails.
/// Requires a build with -p:Mutants=true.
/// </summary>
/// <param name="seed">The first seed of each search.</param>
/// <param name="seedsMax">The maximum number of seeds per bug; null for each bug's own limit.</param>
/// <param name="timeMax">The time limit per bug; null for none.</param>
internal sealed class MutantRun(ulong seed, long? seedsMax, TimeSpan? timeMax, int workers)
{
    /// <returns>The exit code: success if every bug was found.</returns>
    public async Task<int> RunAsync(string? only, string format, CancellationToken cancel)
    {
        var rows = new List<(Mutant Mutant, MutantVerdict Verdict, TimeSpan Time)>();
        var wanted = Wanted(only, "mutants");
        if (format == OutputFormat.Table)
        {
            Console.WriteLine($"Seeds from {seed}.");
            Console.WriteLine($"{"NO",3}  {"BUG",-62} {"SEEDS",6} {"TIME",8}  FOUND BY");
        }

        foreach (var mutant in wanted)
        {
            if (cancel.IsCancellationRequested)
            {
                break;
            }

            var clock = Stopwatch.StartNew();
            var verdict = await HuntAsync(mutant, cancel).ConfigureAwait(false);
            if (verdict.Violation is null && cancel.IsCancellationRequested)
            {
                break; // An interrupted search is inconclusive.
            }

            EnsurePassesWithoutMutant(verdict);
            rows.Add((mutant, verdict, clock.Elapsed));
            if (format == OutputFormat.Table)
            {
                var foundBy = verdict.Violation is { } violation ? violation.Rule : "SURVIVED";
                var seconds = clock.Elapsed.TotalSeconds.ToString("0.0", CultureInfo.InvariantCulture);
                Console.WriteLine($"{mutant.Number,3}  {mutant.Bug,-62} {verdict.Seeds,6} {seconds,6} s  {foundBy}");
            }
        }

        var killed = rows.Count(row => row.Verdict.Violation is not null);
        if (format == OutputFormat.Table)
        {
            Console.WriteLine($"{killed} of {wanted.Count} found{Median(rows)}.");
        }
        else
        {
            OutputFormat.Print(format, Json(rows));
        }

        return killed == wanted.Count ? ExitCode.Done : ExitCode.Failed;
    }

    /// <summary>
    /// Throws if the simulation with the same random seed also fails without the deliberately injected bug. The failure
    /// then comes from a different bug.
    /// </summary>
    private static void EnsurePassesWithoutMutant(MutantVerdict verdict)
    {
        if (verdict.Seed is { } found && Simulation.Run(Simulation.Plan(found)).Violation is { } own)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"""
                Seed {found} breaks {own.Rule} without a seeded bug, too: {own.Explanation}
                This is a bug in Kvorum or the simulator. Reproduce it with: kvorum sim --seed {found}
                """);
        }
    }

    private async Task<MutantVerdict> HuntAsync(Mutant mutant, CancellationToken cancel)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        if (timeMax is { } time)
        {
            limit.CancelAfter(time);
        }

        MutantCatalog.SwitchOn(mutant.Number);
        try
        {
            var budget = (int)Math.Min(seedsMax ?? mutant.SeedsMax, int.MaxValue);
            return await Task.Run(
                () => MutantHunt.Hunt(mutant.Number, seed, budget, workers, limit.Token), CancellationToken.None)
                .ConfigureAwait(false);
        }
        finally
        {
            MutantCatalog.SwitchOn(0);
        }
    }

    /// <summary>Parses a list of bug numbers such as 1-24,31. Null selects all seeded bugs.</summary>
    /// <exception cref="CommandFailedException">This build has no seeded bugs.</exception>
    public static List<Mutant> Wanted(string? list, string command)
    {
        if (!MutantCatalog.IsBuiltIn)
        {
            throw new CommandFailedException(
                ExitCode.Usage,
                $"""
                This build has no seeded bugs. This command builds and runs a separate one that does:
                  dotnet run -c Release -p:Mutants=true --project src/Kvorum.Cli -- verify {command}
                """);
        }

        if (list is null)
        {
            return [.. MutantCatalog.All];
        }

        var wanted = new List<Mutant>();
        foreach (var part in list.Split(',', StringSplitOptions.TrimEntries))
        {
            var ends = part.Split('-');
            try
            {
                var first = Amount.Count(ends[0], 1, 999);
                var last = ends.Length > 1 ? Amount.Count(ends[1], 1, 999) : first;
                wanted.AddRange(MutantCatalog.All.Where(mutant => mutant.Number >= first && mutant.Number <= last));
            }
            catch (FormatException)
            {
                throw new UsageException($"--mutants: expected numbers and ranges such as 1-24,31, found '{list}'");
            }
        }

        return wanted.Count > 0
            ? wanted
            : throw new UsageException($"--mutants: no seeded bug matches '{list}'");
    }

    private static string Median(List<(Mutant Mutant, MutantVerdict Verdict, TimeSpan Time)> rows)
    {
        var found = rows.Where(row => row.Verdict.Violation is not null);
        var seeds = found.Select(row => row.Verdict.Seeds).Order().ToArray();
        return seeds.Length == 0 ? "" : $"; median {seeds[seeds.Length / 2]} seeds, at most {seeds[^1]}";
    }

    private string Json(List<(Mutant Mutant, MutantVerdict Verdict, TimeSpan Time)> rows) =>
        OutputFormat.Document(new JsonObject
        {
            ["first_seed"] = seed,
            ["mutants"] = rows.Select(row => new JsonObject
            {
                ["number"] = row.Mutant.Number,
                ["bug"] = row.Mutant.Bug,
                ["origin"] = row.Mutant.Origin,
                ["found"] = row.Verdict.Violation is not null,
                ["seeds"] = row.Verdict.Seeds,
                ["seconds"] = Math.Round(row.Time.TotalSeconds, 1),
                ["rule"] = row.Verdict.Violation?.Rule,
                ["explanation"] = row.Verdict.Violation?.Explanation,
            }.WithOptional("seed", row.Verdict.Seed)).ToJson(),
        });
}

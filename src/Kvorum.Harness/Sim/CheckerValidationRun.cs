using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Commands;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>'kvorum verify judges': validates each history checker in turn.</summary>
internal sealed class CheckerValidationRun(ulong seed, long histories)
{
    public const long HistoriesMax = 1_000_000_000;

    /// <returns>The exit code: success if every checker judged all requested histories correctly.</returns>
    public async Task<int> RunAsync(string format, CancellationToken cancel)
    {
        if (format == OutputFormat.Table)
        {
            Console.WriteLine($"{histories} small histories per checker, starting at seed {seed}.");
            Console.WriteLine($"{"CHECKER",-16} {"HISTORIES",10} {"POSSIBLE",10} {"PLANTED",8} {"TIME",8}  ERRORS");
        }

        var rows = new List<CheckerValidationResult>();
        await Task.Run(() => Try(rows, format, cancel), CancellationToken.None).ConfigureAwait(false);
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, Json(rows));
        }

        var isDone = rows.TrueForAll(row => row.Mistake is null && row.Histories == histories)
            && rows.Sum(row => row.Planted) >= CheckerValidator.PlantedMin;
        return isDone ? ExitCode.Done : ExitCode.Failed;
    }

    private void Try(List<CheckerValidationResult> rows, string format, CancellationToken cancel)
    {
        var clock = Stopwatch.StartNew();
        foreach (var row in CheckerValidator.Run(seed, histories, cancel))
        {
            rows.Add(row);
            if (format == OutputFormat.Table)
            {
                var time = clock.Elapsed.TotalSeconds.ToString("0.0", CultureInfo.InvariantCulture);
                Console.WriteLine(
                    $"{row.Checker,-16} {row.Histories,10} {row.Possible,10} {row.Planted,8} {time,6} s  "
                        + (row.Mistake ?? "none"));
            }

            clock.Restart();
        }
    }

    private string Json(List<CheckerValidationResult> rows) => OutputFormat.Document(new JsonObject
    {
        ["first_seed"] = seed,
        ["judges"] = rows.Select(row => new JsonObject
        {
            ["judge"] = row.Checker,
            ["histories"] = row.Histories,
            ["possible"] = row.Possible,
            ["planted"] = row.Planted,
            ["mistake"] = row.Mistake,
        }).ToJson(),
    });
}

using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Commands;
using Kvorum.Commands.Lab;
using Spectre.Console;

namespace Kvorum.Harness.Report;

/// <summary>'kvorum lab report': runs eleven experiments on a real cluster and writes a lab report.</summary>
internal static class LabReportCommand
{
    public static Command Create()
    {
        var directory = new Argument<string>("DIR")
        {
            Description = "Directory for report.md and its charts; existing files are replaced.",
            DefaultValueFactory = _ => "lab-report",
        };
        var only = new Option<string?>("--only")
        {
            Description = "Experiments to run, such as 5,8. [default: all]",
            HelpName = "NUMBERS",
        };
        var partition = Script("--partition-with", "Partitions the network: SCRIPT \"n1 n2\" \"n3 n4 n5\".");
        var reconnect = Script("--reconnect-with", "Restores the network; takes no arguments.");
        var stop = Script("--stop-with", "Stops or kills nodes: SCRIPT n1 n2.");
        var start = Script("--start-with", "Starts nodes: SCRIPT n1 n2.");
        var common = new LabOptions();
        var command = new Command("report", "Run eleven experiments and write a report with charts.")
        {
            directory, only, partition, reconnect, stop, start,
        };
        common.AddTo(command, isFault: false);
        command.SetAction((parsed, _) =>
        {
            var scripts = new FaultScripts(
                parsed.GetValue(partition), parsed.GetValue(reconnect), parsed.GetValue(stop), parsed.GetValue(start));
            RequirePairs(scripts);
            var chosen = Chosen(parsed.GetValue(only));
            var settings = new ReportSettings(
                PathArgument.Read("DIR", parsed.GetRequiredValue(directory)), chosen, scripts);
            var endpoints = common.Client.Endpoints(parsed, LabOptions.DefaultEndpoints);
            var timeout = common.Client.Timeout(parsed);
            var run = new ReportRun(settings, urls => common.Client.Open(parsed, urls, timeout));
            var format = common.Format(parsed);
            return Interruption.RunAsync(async cancel =>
            {
                try
                {
                    return await RunAsync(run, settings, endpoints, format, cancel).ConfigureAwait(false);
                }
                catch (OperationCanceledException) when (cancel.IsCancellationRequested)
                {
                    throw new CommandFailedException(
                        ExitCode.Failed, "Interrupted: no report was written. All injected faults were cleared.");
                }
            });
        });
        return command;
    }

    private static async Task<int> RunAsync(
        ReportRun run, ReportSettings settings, IReadOnlyList<Uri> endpoints, string format, CancellationToken cancel)
    {
        var number = 0;
        var results = await run.RunAsync(
            endpoints,
            result => Console.Error.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{++number}/{settings.Experiments.Count} {result.Experiment.Title}: {result.Verdict} "
                + $"({Trial.Seconds(result.Lasted)})")),
            cancel).ConfigureAwait(false);
        var path = Path.Combine(settings.Directory, ReportRun.FileName);
        if (format == OutputFormat.Table)
        {
            PrintTable(results);
            Console.WriteLine($"Report: {path}");
        }
        else
        {
            OutputFormat.Print(format, Json(results, path));
        }

        return results.All(result => result.IsAsExpected) ? ExitCode.Done : ExitCode.Failed;
    }

    private static Option<string?> Script(string name, string description) =>
        new(name) { Description = $"{description} [default: the lab API]", HelpName = "SCRIPT" };

    private static void RequirePairs(FaultScripts scripts)
    {
        if (scripts.Partition is null != scripts.Reconnect is null)
        {
            throw new UsageException("--partition-with and --reconnect-with: expected both or neither, found one.");
        }

        if (scripts.Stop is null != scripts.Start is null)
        {
            throw new UsageException("--stop-with and --start-with: expected both or neither, found one.");
        }
    }

    private static IReadOnlyList<Experiment> Chosen(string? only)
    {
        if (only is null)
        {
            return Experiment.All;
        }

        var chosen = only.Split(',', StringSplitOptions.TrimEntries).Select(text =>
            Experiment.All.FirstOrDefault(one => one.Number.ToString(CultureInfo.InvariantCulture) == text)
            ?? throw new UsageException($"--only: expected numbers from 1 to {Experiment.All.Count}, found '{text}'."));
        return [.. chosen.DistinctBy(one => one.Number).OrderBy(one => one.Number)];
    }

    private static void PrintTable(IReadOnlyList<TrialResult> results)
    {
        var table = Terminal.Table("#", "EXPERIMENT", "RESULT", "FIGURES");
        foreach (var result in results)
        {
            table.AddRow(
                new Text(result.Experiment.Number.ToString(CultureInfo.InvariantCulture)),
                new Text(result.Experiment.Title),
                new Text(result.Verdict, new Style(result.IsAsExpected ? Color.Green : Color.Red)),
                new Text(ReportText.FiguresOf(result)));
        }

        Terminal.Output().Write(table);
        foreach (var result in results)
        {
            foreach (var unmet in result.Expectations.Where(expectation => !expectation.IsMet))
            {
                Console.WriteLine($"{result.Experiment.Number}. Expected: {unmet.Expected} Seen: {unmet.Seen}");
            }
        }
    }

    private static string Json(IReadOnlyList<TrialResult> results, string path) => OutputFormat.Document(new JsonObject
    {
        ["report"] = path,
        ["as_expected"] = results.All(result => result.IsAsExpected),
        ["experiments"] = results.Select(result => new JsonObject
        {
            ["number"] = result.Experiment.Number,
            ["title"] = result.Experiment.Title,
            ["as_expected"] = result.IsAsExpected,
            ["seconds"] = Math.Round(result.Lasted.TotalSeconds, 1),
            ["expectations"] = result.Expectations.Select(one =>
                new JsonObject { ["expected"] = one.Expected, ["seen"] = one.Seen, ["is_met"] = one.IsMet }).ToJson(),
            ["figures"] = result.Figures.ToJson(one => one.Name.ToLowerInvariant().Replace(' ', '_'), one => one.Value),
        }).ToJson(),
    });
}

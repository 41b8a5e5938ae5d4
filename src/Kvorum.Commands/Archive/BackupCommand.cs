using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Health;
using Spectre.Console;

namespace Kvorum.Commands.Archive;

/// <summary>'kvorum backup': lists and verifies archives and scheduled backups, and requests full backups.</summary>
internal static class BackupCommand
{
    private static readonly TimeSpan FullWaitMax = TimeSpan.FromMinutes(10);

    public static Command Create() => new("backup", "Inspect an archive, or a directory of scheduled backups.")
    {
        Subcommand("list", "Show what can be restored. Exits with 1 if files of an archive are missing.", List),
        Subcommand("verify", "Replay every period, comparing state hashes, and read every scheduled backup.", Verify),
        Subcommand("full", "Ask the cluster that writes the archive for a full backup, and wait for it.", Full),
    };

    private static Command Subcommand(
        string name, string description, Func<ParseResult, ArchiveOptions, ArchiveSource, CancellationToken, int> run)
    {
        var location = new Argument<string>("ARCHIVE")
        {
            Description = $"A directory or s3://BUCKET/PREFIX{(name == "full" ? "" : "; or a node's --backup-dir")}.",
        };
        var command = new Command(name, description) { location };
        var options = new ArchiveOptions();
        options.AddTo(command, replays: name == "verify");
        command.Add(OutputFormat.Option());
        command.SetAction((parsed, _) => Interruption.RunWithCleanupAsync(stop =>
        {
            using var archive = options.Open(parsed, parsed.GetRequiredValue(location), replays: name == "verify");
            return Task.FromResult(ArchiveSource.Attempt(() => run(parsed, options, archive, stop)));
        }));
        return command;
    }

    private static int List(ParseResult parsed, ArchiveOptions options, ArchiveSource archive, CancellationToken stop)
    {
        var (surveys, backups) = Contents(archive, stop);
        return Print(parsed.Format(), surveys, backups, [.. surveys.SelectMany(ArchiveSource.ProblemsOf)], []);
    }

    private static int Verify(ParseResult parsed, ArchiveOptions options, ArchiveSource archive, CancellationToken stop)
    {
        using var scratch = options.OpenEngine(parsed);
        var (surveys, backups) = Contents(archive, stop);
        List<string> problems = [];
        var replay = new ArchiveReplay(archive, scratch.Engine, stop);
        using (replay.Show("verifying"))
        {
            foreach (var survey in surveys)
            {
                var known = problems.Count;
                try
                {
                    problems.AddRange(ArchiveSource.ProblemsOf(survey));
                    problems.AddRange(replay.Verify(survey));
                    if (problems.Count > known)
                    {
                        problems[^1] += $" {replay.AdviceFor(survey.Timeline)}";
                    }
                }
                catch (ArchiveException e)
                {
                    // Go on to verify the archive's other timelines (one folder per cluster), because each may have its
                    // own encryption key.
                    problems.Add(e.Message);
                }
            }
        }

        problems.AddRange(backups.Select(backup => backup.Verify(stop)).OfType<string>());
        List<string> success = surveys.Count > 0 ? ["Every period was restored, with the cluster's state hashes."] : [];
        success.AddRange(backups.Count > 0 ? ["Every backup was read, and matches its checksum."] : []);
        return Print(parsed.Format(), surveys, backups, problems, success);
    }

    /// <summary>
    /// Lists the archive timelines (one folder per cluster) and the scheduled backup files at a location. A directory
    /// may hold both.
    /// </summary>
    private static (IReadOnlyList<Survey>, IReadOnlyList<ScheduledBackup>) Contents(
        ArchiveSource archive, CancellationToken stop)
    {
        var backups = archive.TimelineName is null ? ScheduledBackup.In(archive.Location) : [];
        return (backups.Count > 0 && !ArchiveSource.IsArchive(archive.Location) ? [] : archive.Survey(stop), backups);
    }

    private static int Full(ParseResult parsed, ArchiveOptions options, ArchiveSource archive, CancellationToken stop)
    {
        var timelines = Timeline.All(archive.Store, stop);

        // Call Survey if --timeline is given or no timeline was found: it filters by that option, and throws a helpful
        // error if there is no timeline.
        timelines = timelines.Count > 0 && archive.TimelineName is null
            ? timelines
            : [.. archive.Survey(stop).Select(survey => survey.Timeline)];
        var waited = 0;
        var full = BackupRequest.Send(
            timelines,
            () =>
            {
                waited++;
                if (waited > FullWaitMax.TotalSeconds || stop.WaitHandle.WaitOne(TimeSpan.FromSeconds(1)))
                {
                    throw new CommandFailedException(
                        ExitCode.Unavailable,
                        "No full backup yet; the request stays in the archive. See 'kvorum doctor'.");
                }
            },
            stop);
        OutputFormat.PrintDone(
            parsed.Format(), $"Full backup of {PointInTime.Text(full.Revision, full.Time)}, {SizeText.Of(full.Bytes)}.",
            new() { ["file"] = full.Name, ["revision"] = full.Revision, ["bytes"] = full.Bytes });
        return ExitCode.Done;
    }

    private static int Print(
        string format, IReadOnlyList<Survey> surveys, IReadOnlyList<ScheduledBackup> backups, List<string> problems,
        List<string> success)
    {
        var periods = surveys.SelectMany(survey => survey.Periods);
        var gaps = surveys.SelectMany(one => one.Breaks).Where(gap => gap.IsGap).Select(ArchiveSource.Describe)
            .Concat(ScheduledBackup.Restarts(backups));
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, OutputFormat.Document(new JsonObject
            {
                ["periods"] = periods.Select(Json).ToJson(),
                ["backups"] = backups.Select(backup => backup.ToJson()).ToJson(),
                ["gaps"] = gaps.ToJson(),
                ["problems"] = problems.ToJson(),
            }));
            return problems.Count == 0 ? ExitCode.Done : ExitCode.Failed;
        }

        if (surveys.Count > 0)
        {
            Terminal.Output().Write(TableOf(periods));
        }

        if (backups.Count > 0)
        {
            Terminal.Output().Write(TableOf(backups));
        }

        gaps.Concat(problems.Count == 0 ? success : []).ToList().ForEach(Console.WriteLine);
        problems.ForEach(Console.Error.WriteLine);
        return problems.Count == 0 ? ExitCode.Done : ExitCode.Failed;
    }

    private static FittedTable TableOf(IEnumerable<ScheduledBackup> backups)
    {
        var table = Terminal.Table("FILE", "TIME", "REVISION", "SIZE").Optional("SIZE");
        foreach (var backup in backups)
        {
            string[] cells =
            [
                backup.File.Name, PointInTime.Text(backup.Time), $"{backup.Revision}", SizeText.Of(backup.File.Length),
            ];
            table.AddRow(cells.Select(cell => new Text(cell)));
        }

        return table;
    }

    private static FittedTable TableOf(IEnumerable<Period> periods)
    {
        var table = Terminal.Table("TIMELINE", "FROM", "TO", "REVISIONS", "FULL", "SIZE").Optional("SIZE", "FULL");
        foreach (var period in periods)
        {
            string[] cells =
            [
                period.Timeline.Name, PointInTime.Text(period.Start.Time), PointInTime.Text(period.EndTime),
                $"{period.Start.Revision}-{period.End.Revision}", $"{period.Fulls.Count}", SizeText.Of(period.Bytes),
            ];
            table.AddRow(cells.Select(cell => new Text(cell)));
        }

        return table;
    }

    private static JsonObject Json(Period period) => new()
    {
        ["timeline"] = period.Timeline.Name,
        ["from"] = PointInTime.Text(period.Start.Time),
        ["to"] = PointInTime.Text(period.EndTime),
        ["from_revision"] = period.Start.Revision,
        ["to_revision"] = period.End.Revision,
        ["full_backups"] = period.Fulls.Count,
        ["bytes"] = period.Bytes,
    };
}

using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;
using Spectre.Console;

namespace Kvorum.Commands.Doctor;

/// <summary>'kvorum status': shows the status that each node reports about itself, one row per node.</summary>
internal static class StatusCommand
{
    /// <summary>
    /// How long to wait before sampling again if two nodes claim to be the leader. The delay is longer than a
    /// leadership transfer, which can cause that briefly.
    /// </summary>
    private static readonly TimeSpan SecondSampleDelay = TimeSpan.FromSeconds(1);

    public static Command Create()
    {
        var command = new Command(
            "status",
            "Discover and show all nodes. Exits with 1 if any is unreachable or two lead, 4 if none responds.");
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var timeout = parsed.GetValue<string?>("--timeout") is null
                ? DoctorCommand.ResponseTimeout
                : cluster.Options.Timeout;
            var first = await SampleAsync().ConfigureAwait(false);
            var view = first;
            if (LeaderFindings.TwoLeaders(first.Answered, first.Answered) is not null)
            {
                await Task.Delay(SecondSampleDelay, TimeProvider.System, cancel).ConfigureAwait(false);
                view = await SampleAsync().ConfigureAwait(false);
            }

            Print(parsed.Format(), view);
            if (LeaderFindings.TwoLeaders(first.Answered, view.Answered) is { } split)
            {
                Console.Error.WriteLine($"{split.What} {split.ToDo}");
                return ExitCode.Failed;
            }

            return CodeOf(view);

            async Task<ClusterView> SampleAsync()
            {
                var direct = await ClusterView.AskAsync(cluster, cluster.Options.Endpoints, timeout, cancel)
                    .ConfigureAwait(false);
                return await RelayedStatus.AddAsync(direct, cluster, timeout, cancel).ConfigureAwait(false);
            }
        });
    }

    /// <summary>Prints the nodes as a table, followed by notes. Connection problems go to stderr.</summary>
    public static void PrintTable(ClusterView view)
    {
        var table = Terminal.Table(
            "ENDPOINT", "NAME", "ROLE", "TERM", "COMMITTED", "APPLIED", "LAG", "KEYS", "DB SIZE", "VERSION", "HEALTH")
            .Optional("APPLIED", "VERSION", "COMMITTED", "DB SIZE", "TERM", "KEYS");
        foreach (var report in view.Nodes)
        {
            var colour = report.Health == "ok" ? Color.Green : report.Problem is null ? Color.Yellow : Color.Red;
            var cells = Cells(view, report, hidesSizes: report.IsOutdated);
            table.AddRow([.. cells[..^1].Select(cell => new Text(cell)), new Text(cells[^1], new Style(colour))]);
        }

        Terminal.Output().Write(table);
        foreach (var report in view.Nodes.Where(report => report.Problem is not null))
        {
            Console.Error.WriteLine($"{report.Title}: {view.ProblemOf(report)}");
        }

        foreach (var report in view.Nodes)
        {
            if (report.Via is { } via)
            {
                Console.Error.WriteLine(
                    $"{report.Name} is running, but its client URL does not work from here: {via.Problem}");
            }
        }

        ErrorText.SuggestIfAllRefused(view.Nodes.Select(report => report.Causes));
        foreach (var report in view.Answered.Where(report => report.IsOutdated))
        {
            Console.WriteLine(
                $"{report.Name} has not caught up since its start, so its keys are not counted. Its log reaches entry "
                    + $"{Plain(report.LastLogIndex)}.");
        }

        foreach (var problem in Diagnosis.Merge([], view.Answered))
        {
            Console.WriteLine($"{problem.What} {problem.ToDo}");
        }

        PrintBackups(view);
        PrintMirrors(view);
        if (view.Answered.Any(report => report.LeaderPriority != Node.NodeOptions.LeaderPriorityDefault))
        {
            var priorities = view.Answered.Select(report => $"{report.Name} {Plain(report.LeaderPriority)}");
            Console.WriteLine($"Leader priorities: {string.Join(", ", priorities)}.");
        }
    }

    /// <summary>Prints one line for each node that has a Redis mirror, and nothing if there are no mirrors.</summary>
    private static void PrintMirrors(ClusterView view)
    {
        foreach (var report in view.Answered)
        {
            if (report.Mirror is { } mirror)
            {
                Console.WriteLine(
                    $"Mirror of {report.Name} at {mirror.Url}: {mirror.State}, "
                        + (mirror.Problem ?? $"revision {Plain(mirror.Revision)}, {Plain(mirror.Lag)} behind")
                        + (mirror.EvictionPolicy is null ? "" : "; keys may be evicted (see 'kvorum doctor')"));
            }
        }
    }

    private static void PrintBackups(ClusterView view)
    {
        foreach (var report in view.Answered)
        {
            if (report.Backup is { } backup)
            {
                Console.WriteLine(
                    $"Backups of {report.Name} in {backup.Directory}: {backup.Summary}"
                        + (backup.Problem is null ? "" : $"; failed: {backup.Problem}"));
            }

            if (report.Archive is { IsWriting: true } archive)
            {
                Console.WriteLine(
                    $"Archive {archive.Location}: {archive.Summary}"
                        + (archive.Problem is null ? "" : $"; failed: {archive.Problem}"));
            }
        }
    }

    private static void PrintHistory(ClusterView view)
    {
        var newest = view.Answered.OrderByDescending(node => (node.CompactedRevision, node.HistorySeconds)).First();
        var age = newest.HistorySeconds is { } seconds ? $", about {TimeText.Of(seconds)} ago" : "";
        Console.WriteLine($"History reaches back to revision {Plain(Math.Max(1, newest.CompactedRevision))}{age}.");
        if (view.Answered.Where(node => node.HistoryBytesMax is not null)
            .MinBy(node => (!node.LimitsHistory, node.HistoryBytesMax)) is { HistoryBytesMax: { } limit } limited)
        {
            Console.WriteLine(limited.LimitsHistory
                ? $"History is limited to {SizeText.Of(limit)}, and takes {SizeText.Of(limited.HistoryBytes)}."
                : $"The limit of {SizeText.Of(limit)} on history is inactive "
                    + (limited.ClusterVersion < Kv.ClusterVersion.Unattended
                        ? $"below cluster version {Kv.ClusterVersion.Unattended}."
                        : "during a migration."));
        }

        foreach (var note in Notes.Of([.. view.Answered]))
        {
            Console.WriteLine(note);
        }

        if (view.Answered.Any(node => node.Alarms.Count > 0))
        {
            Console.WriteLine("An alarm is active; 'kvorum doctor' tells what to do.");
        }
    }

    private static int CodeOf(ClusterView view)
    {
        var answered = view.Answered.Count();
        return answered == view.Nodes.Count ? ExitCode.Done : answered > 0 ? ExitCode.Failed : ExitCode.Unavailable;
    }

    private static void Print(string format, ClusterView view)
    {
        switch (format)
        {
            case OutputFormat.Json:
                Console.WriteLine(OutputFormat.Document(view.Nodes.Select(report => Json(view, report)).ToJson()));
                break;
            case OutputFormat.Simple:
                foreach (var report in view.Nodes)
                {
                    Console.WriteLine(string.Join(", ", Cells(view, report)));
                }

                break;
            default:
                PrintTable(view);
                if (view.Answered.Any())
                {
                    PrintHistory(view);
                    Console.WriteLine(UpgradeFindings.Summary([.. view.Answered]));
                }

                break;
        }
    }

    private static string[] Cells(ClusterView view, NodeReport report, bool hidesSizes = false)
    {
        var endpoint = report.Via is { } via ? $"via {via.Member}" : EndpointOf(report) ?? "-";
        var name = report.Name.Length > 0 ? report.Name : "-";
        return report.Problem is not null
            ? [endpoint, name, "-", "-", "-", "-", "-", "-", "-", "-", report.Health]
            :
            [
                endpoint,
                name,
                report.State.ToLowerInvariant(),
                Plain(report.Term),
                Plain(report.CommitIndex),
                Plain(report.AppliedIndex),
                Plain(view.LagOf(report)),
                hidesSizes ? "-" : Plain(report.KeyCount),
                hidesSizes ? "-" : SizeText.Of(report.StoreBytes),
                report.Version,
                report.Health,
            ];
    }

    private static string? EndpointOf(NodeReport report) =>
        report.Endpoint is { } endpoint ? ServeSettings.UrlText(endpoint) : null;

    private static string Plain<T>(T number)
        where T : IFormattable => number.ToString(null, CultureInfo.InvariantCulture);

    private static JsonObject Json(ClusterView view, NodeReport report)
    {
        var json = new JsonObject
        {
            ["endpoint"] = EndpointOf(report),
            ["name"] = report.Name.Length > 0 ? report.Name : null,
            ["health"] = report.Health,
        };
        if (report.Problem is null)
        {
            json["role"] = report.State.ToLowerInvariant();
            json["is_leader"] = report.IsLeader;
            json["leader"] = report.Leader;
            json["leader_priority"] = report.LeaderPriority;
            json["term"] = report.Term;
            json["commit_index"] = report.CommitIndex;
            json["applied_index"] = report.AppliedIndex;
            json["lag"] = view.LagOf(report);
            json["keys"] = report.KeyCount;
            json.WithOptional("is_outdated", report.IsOutdated ? true : null);
            json["db_bytes"] = report.EngineBytes;
            json["live_bytes"] = report.StoreBytes - report.HistoryBytes;
            json["history_bytes"] = report.HistoryBytes;
            json["history_bytes_max"] = report.HistoryBytesMax;
            json["limits_history"] = report.LimitsHistory;
            json["oldest_revision"] = Math.Max(1, report.CompactedRevision);
            json["history_seconds"] = report.HistorySeconds;
            json["alarms"] = report.Alarms.ToJson();
            json.WithOptional("mirror", report.Mirror is not { } mirror ? null : new JsonObject
            {
                ["url"] = mirror.Url,
                ["state"] = mirror.State,
                ["problem"] = mirror.Problem,
                ["revision"] = mirror.Revision,
                ["lag"] = mirror.Lag,
            });
            json.WithOptional("backup", report.Backup is null ? null : ServerJson.ToObject(report.Backup));
            json.WithOptional("archive", report.Archive is null ? null : ServerJson.ToObject(report.Archive));
            json["problems"] = (report.SelfCheck?.Problems ?? []).Select(problem => problem.Code).ToJson();
            json["notes"] = Notes.Of([.. view.Answered]).Where(note => note.Nodes.Contains(report.Name))
                .Select(note => note.Code).ToJson();
            json["pid"] = report.Pid;
            json["version"] = report.Version;
            json["cluster_version"] = report.ClusterVersion;
            json["supported_version"] = report.SupportedVersion;
            json["rollback_possible"] = report.RequiredVersion < report.SupportedVersion;
        }

        return json.WithOptional("via", report.Via?.Member)
            .WithOptional("problem", report.Problem ?? report.Via?.Problem);
    }
}

using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Client;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Undo;

/// <summary>
/// 'kvorum undo': restores the keys under a prefix to a past time or revision, through new writes to the running
/// cluster.
/// </summary>
internal sealed class UndoCommand
{
    private readonly ArchiveOptions _archiveOptions = new();

    private readonly Option<string> _prefix = new("--prefix")
    {
        Description = "The keys to put back; '' for all.",
        HelpName = "PREFIX",
        Required = true,
    };

    private readonly Option<string> _to = new("--to")
    {
        Description = "A revision, or a time such as '10m ago' or '14:30'.",
        HelpName = "TIME|REVISION",
        Required = true,
    };

    private readonly Option<bool> _yes = new("--yes") { Description = "Do not ask after the preview." };

    private readonly Option<bool> _dryRun = new("--dry-run") { Description = "Show the preview and change nothing." };

    private readonly Option<bool> _leased = new("--include-leased")
    {
        Description = "Also change keys that have or had a lease, such as locks.",
    };

    private readonly Option<bool> _unordered = new("--unordered")
    {
        Description = "Recreate many keys at a time. This is faster, but loses the order of lists and queues.",
    };

    private readonly Option<string?> _plan = new("--plan")
    {
        Description = "The file from which an interrupted undo resumes. [default: kvorum-undo-HASH.plan]",
        HelpName = "FILE",
    };

    private readonly Option<string?> _archive = new("--archive")
    {
        Description = "Read this archive if the cluster's history is too short. [default: the cluster's]",
        HelpName = "ARCHIVE",
    };

    public static Command Create()
    {
        var undo = new UndoCommand();
        var command = new Command("undo", "Put the keys of a prefix back to a past time or revision, as new writes.")
        {
            undo._prefix, undo._to, undo._yes, undo._dryRun, undo._leased, undo._unordered, undo._plan, undo._archive,
        };
        undo._archiveOptions.AddTo(command, replays: true);
        return command.WithClient((parsed, cluster, _) => Interruption.RunWithCleanupAsync(async stop =>
        {
            try
            {
                return await undo.RunAsync(parsed, cluster, stop).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or OperationCanceledException)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, e is OperationCanceledException ? "Interrupted." : $"--plan: {e.Message}");
            }
        }));
    }

    private async Task<int> RunAsync(ParseResult parsed, KvorumClient cluster, CancellationToken stop)
    {
        var prefix = parsed.GetRequiredValue(_prefix);
        var to = UserInputText.Clean(parsed.GetRequiredValue(_to));
        var moment = PointInTime.Parse("--to", to, TimeProvider.System);
        if (moment.IsLatest || moment.Time > DateTimeOffset.UtcNow.ToUnixTimeMilliseconds())
        {
            throw new UsageException($"--to: expected a moment in the past, found {moment}.");
        }

        var (clusterId, archive) = await DescribeAsync(cluster, stop).ConfigureAwait(false);
        var options = (parsed.GetValue(_leased) ? " --include-leased" : "")
            + (parsed.GetValue(_unordered) ? " --unordered" : "")
            + (parsed.GetValue<string?>("--timeline") is { } name ? $" --timeline {UserInputText.Quote(name)}" : "");
        var request = new UndoRequest(clusterId, prefix, to, options);
        var path = PathArgument.Read("--plan", parsed.GetValue(_plan))
            ?? $"kvorum-undo-{ArchiveFormat.HashOf($"{clusterId}/{prefix}"):x16}.plan";
        var isDry = parsed.GetValue(_dryRun);
        if (!isDry && File.Exists(path))
        {
            using var interrupted = UndoPlan.Open(path);
            Resume(interrupted, request);
            await (parsed.GetValue(_yes) ? Task.CompletedTask : AskAsync(stop)).ConfigureAwait(false);
            return await ApplyAsync(parsed, cluster, interrupted, [], stop).ConfigureAwait(false);
        }

        var hasFile = isDry || parsed.GetValue(_plan) is not null || UndoPlan.IsWritable(path);
        var (preview, draft) = await PreviewAsync(
            parsed, cluster, request, moment, hasFile ? path : null, archive, stop).ConfigureAwait(false);
        using var plan = draft;
        preview.Print(parsed.Format() == OutputFormat.Table ? Console.Out : Console.Error, prefix);
        if (File.Exists(path))
        {
            Console.Error.WriteLine(
                $"Without --dry-run, the interrupted undo in {path} would resume instead. Remove that file to "
                + "make the changes above.");
        }

        if (plan is null || preview.Count == 0)
        {
            return Print(parsed, null, preview.ToJson(), ExitCode.Done);
        }

        if (preview.Doubt is not null && parsed.GetValue(_yes))
        {
            throw new CommandFailedException(
                ExitCode.Failed, "--yes: this could revert a write from before that time. Nothing was changed.");
        }

        if (!hasFile)
        {
            Console.Error.WriteLine(
                "The current directory is not writable, so there is no plan file. If this undo is interrupted, repeat "
                + $"it with --to {plan.Target}.");
        }

        await (parsed.GetValue(_yes) ? Task.CompletedTask : AskAsync(stop)).ConfigureAwait(false);
        plan.Confirm();
        return await ApplyAsync(parsed, cluster, plan, preview.ToJson(), stop).ConfigureAwait(false);
    }

    private async Task<(UndoPreview, UndoPlan?)> PreviewAsync(
        ParseResult parsed, KvorumClient cluster, UndoRequest request, PointInTime moment, string? path,
        string? location, CancellationToken stop)
    {
        var range = KeyRange.Prefix(request.Prefix);
        var (recent, nearest) = parsed.GetValue<string?>("--timeline") is null
            ? await PastKeys.InHistoryAsync(cluster, range, moment, stop).ConfigureAwait(false)
            : default;
        var cause = nearest is null
            ? $"No node can tell its revision at {moment}."
            : $"No node can tell its revision at {moment} to the second. The nearest known one is "
                + $"{PointInTime.Text(nearest.Revision, nearest.Time.ToUnixTimeMilliseconds())}.";
        if (recent is not null)
        {
            try
            {
                return await CompareAsync(recent).ConfigureAwait(false);
            }
            catch (KvorumCompactedException e) when (!e.IsClusterReplaced)
            {
                cause = $"Revision {recent.Revision} has been compacted.";
            }
        }

        location = parsed.GetValue(_archive) ?? location ?? throw new CommandFailedException(
            ExitCode.Failed,
            $"{cause} The cluster has no archive; name one with --archive, or choose another revision.");
        using var archive = _archiveOptions.Open(parsed, location);
        using var scratch = _archiveOptions.OpenEngine(parsed);
        return await CompareAsync(ArchiveSource.Attempt(
            () => PastKeys.InArchive(archive, scratch, request.Cluster, range, moment, stop))).ConfigureAwait(false);

        async Task<(UndoPreview, UndoPlan?)> CompareAsync(PastKeys past)
        {
            var revision = await UndoPreview.RevisionAsync(cluster, range, stop).ConfigureAwait(false);
            if (past.Timeline is null && past.Revision > revision)
            {
                throw new CommandFailedException(
                    ExitCode.Failed,
                    $"--to: expected a revision up to {revision}, found {past.Revision}. A number is a revision; "
                    + "write a time as 14:30, or as @ and Unix seconds.");
            }

            var present = cluster.ScanAsync(range, new ReadOptions { AtRevision = revision }, stop);
            var preview = new UndoPreview(past, revision)
            {
                IncludesLeased = parsed.GetValue(_leased),
                KeepsOrder = !parsed.GetValue(_unordered),
                Doubt = await past.IsDoubtfulAsync(cluster, range, stop).ConfigureAwait(false) ? DoubtOf(past) : null,
            };
            var draft = parsed.GetValue(_dryRun)
                ? null
                : UndoPlan.Draft(path, request, revision, past.Revision, preview.Goal);
            try
            {
                await preview.CompareAsync(present, change => draft?.Add(change)).ConfigureAwait(false);
                return (preview, draft);
            }
            catch
            {
                draft?.Dispose();
                throw;
            }
        }
    }

    private static string DoubtOf(PastKeys past) =>
        $"The revisions above {past.Revision}, up to {past.RevisionMax}, were written within a second of that time, "
        + $"perhaps before it. Pass --to {past.Revision} to revert them, or --to {past.RevisionMax} to keep them.";

    /// <summary>Returns the cluster's id and archive location. For etcd they are empty and null.</summary>
    private static async Task<(string Id, string? Archive)> DescribeAsync(KvorumClient cluster, CancellationToken stop)
    {
        var response = await cluster.SendAsync(RestRequest.Get("/"), stop).ConfigureAwait(false);
        if (response.Status == 404)
        {
            return ("", null);
        }

        Client.KeyCalls.EnsureSuccess(response);
        try
        {
            var status = JsonNode.Parse(response.Body)?["status"];
            return (status?["cluster_id"]?.ToString() ?? "", status?["archive"]?["location"]?.ToString());
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw new CommandFailedException(ExitCode.Failed, "--endpoints: expected a node, found another server.");
        }
    }

    private static async Task AskAsync(CancellationToken stop)
    {
        Console.Error.Write("Make these changes? [y/N] ");
        var answer = await Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(stop).ConfigureAwait(false);
        if (UserInputText.Clean(answer ?? "").ToUpperInvariant() is not ("Y" or "YES"))
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                answer is null ? "No answer; nothing was changed. Use --yes." : "Nothing was changed.");
        }
    }

    private static void Resume(UndoPlan plan, UndoRequest request)
    {
        if (plan.Request != request)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"{plan.FilePath} holds an interrupted undo of --prefix {UserInputText.Quote(plan.Request.Prefix)} "
                + $"--to {UserInputText.Quote(plan.Request.To)}{plan.Request.Options} in cluster "
                + $"{plan.Request.Cluster}. Repeat that command to finish it, or remove the file.");
        }

        Console.Error.WriteLine(
            $"Resuming the undo to {plan.Goal} that was previewed at revision {plan.Previewed}: "
            + $"{plan.Count - plan.Tally.Total} of {plan.Count} changes are left. "
            + $"Remove {plan.FilePath} to start again.");
    }

    private static async Task<int> ApplyAsync(
        ParseResult parsed, KvorumClient cluster, UndoPlan plan, JsonObject result, CancellationToken stop)
    {
        try
        {
            using var progress = ProgressLine.Bar("undoing", () => (double)plan.Tally.Total / plan.Count);
            await new UndoRun(cluster, plan, Console.Error, stop).RunAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is not IOException)
        {
            var advice = plan.FilePath is null
                ? $"Repeat the command with --to {plan.Target} to finish."
                : $"Repeat the command to resume from {plan.FilePath}.";
            Console.Error.WriteLine($"Stopped after {plan.Tally.Total} of {plan.Count} changes. {advice}");
            throw;
        }

        plan.Delete();
        var tally = plan.Tally;
        (string Name, long Count, string Text)[] skipped =
        [
            ("changed_since_preview", tally.Changed, "written after the preview"),
            ("lease_ended", tally.LeaseEnded, "whose lease has ended"), ("too_large", tally.TooLarge, "too large"),
        ];
        result["to_revision"] = plan.Target;
        result["written"] = tally.Written;
        Array.ForEach(skipped, one => result[one.Name] = one.Count);
        var reasons = skipped.Where(one => one.Count > 0).Select(one => $" Skipped {one.Count} {one.Text}.");
        return Print(
            parsed, $"Put back {tally.Written} of {plan.Count} keys.{string.Concat(reasons)}", result,
            tally.TooLarge == 0 ? ExitCode.Done : ExitCode.Failed);
    }

    private static int Print(ParseResult parsed, string? text, JsonObject result, int code)
    {
        if (text is not null || parsed.Format() != OutputFormat.Table)
        {
            OutputFormat.PrintDone(parsed.Format(), text ?? "", result);
        }

        return code;
    }
}

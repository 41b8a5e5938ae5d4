using System.Text.Json.Nodes;
using Kvorum.Server.Auth;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Input;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// <c>GET /dashboard/backups</c>: lists the available backups with the commands to restore them. It uses only the
/// members' status, so it reads no archive and needs no quorum.
/// </summary>
internal sealed class BackupsRoute(ServerContext context, Func<NodeReport> ownReport)
{
    public RestRoute[] Routes() => [new(Verbs.Read, "/dashboard/backups", Access.Status, GetAsync)];

    /// <summary>Builds the response from the members' status reports.</summary>
    /// <param name="isForRoot">
    /// Whether to include the restore commands. Only root gets them, because they contain the path of the archive's
    /// encryption key.
    /// </param>
    public static JsonObject Of(IReadOnlyList<NodeReport> nodes, string? keyPath, bool isForRoot)
    {
        var source = nodes.Where(node => node.Archive is not null)
            .MaxBy(node => (node.Archive?.IsWriting, node.Archive?.Newest?.Time));
        var backups = nodes.Select(node => node.Backup is not { } backup ? null : Document(
            node, backup, ("restore", backup is { File: { } file, IsMissing: false }
                ? Command("snapshot", "restore", Path.Combine(backup.Directory, file))
                : null)));
        return new JsonObject
        {
            ["archive"] = source?.Archive is { } archive ? ArchiveOf(source, archive) : null,
            ["backups"] = new JsonArray([.. backups.OfType<JsonObject>()]),
            ["silent"] = new JsonArray([.. nodes.Where(node => node.Problem is not null).Select(node => node.Name)]),
        };

        JsonObject ArchiveOf(NodeReport node, ArchiveStatus archive)
        {
            string[] key = keyPath is null ? [] : ["--archive-key-file", keyPath];

            // If this node reports no newest restore point, use the newest that any node reports. The current leader
            // may be unable to open the archive, while a former leader still knows what it archived last.
            var newest = archive.Newest ?? nodes.Select(one => one.Archive?.Newest)
                .Where(moment => moment?.Timeline != archive.LostTimeline).MaxBy(moment => moment?.Time);
            ArchiveGap[] gaps =
            [
                .. nodes.SelectMany(one => one.Archive?.Missing ?? []).DistinctBy(gap => gap.After)
                    .OrderByDescending(gap => gap.After.Time),
            ];
            var restore = newest is null ? null : Command(
            [
                "snapshot", "restore", archive.Location, "--timeline", newest.Timeline, .. key, "--at",
                gaps.Any(gap => gap.After.Timeline == newest.Timeline && gap.After.Time >= newest.Time)
                    ? $"{newest.Revision}"
                    : "latest",
            ]);
            return Document(
                node, archive with { Newest = newest, Missing = gaps }, ("restore", restore),
                ("list", Command("backup", "list", archive.Location)));
        }

        string? Command(params string[] words) =>
            isForRoot ? $"kvorum {string.Join(' ', words.Select(UserInputText.ShellWord))}" : null;
    }

    private static JsonObject Document(NodeReport node, object status, params (string Name, string? Text)[] commands)
    {
        var document = ServerJson.ToObject(status);
        document["node"] = node.Name;
        Array.ForEach(commands, command => document[command.Name] = command.Text);
        return document;
    }

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var probes = await new FindingsMonitor(context, ownReport).ProbeAllAsync(withSyncs: false, http.RequestAborted)
            .ConfigureAwait(false);
        var isForRoot = ClientRequest.Of(http).Caller.Check(new AccessRequirement(Access.Root)) is Refusal.None;
        var keyPath = ArchivingOptions.Of(context.Options).KeyPath is { } path ? Path.GetFullPath(path) : null;
        var document = Of([.. probes.Select(probe => probe.Report)], keyPath, isForRoot);
        document["time"] = context.Time.GetUtcNow();
        await JsonResponse.SendAsync(http, document).ConfigureAwait(false);
    }
}

using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server;
using Spectre.Console;

namespace Kvorum.Commands.Members;

/// <summary>'kvorum upgrade': shows and raises the cluster version.</summary>
internal static class UpgradeCommand
{
    public static Command Create() => new("upgrade", "Show or finalize a rolling upgrade.")
    {
        Subcommand(
            "status", "Show the cluster version, each member's version, and whether rollback is possible.",
            RestRequest.Get("/v1/upgrade")),
        Subcommand(
            "finalize", "Raise the cluster version once all members run the new build. This rules out rollback.",
            RestRequest.Write(HttpMethod.Post, "/v1/upgrade/finalize", body: null)),
    };

    private static Command Subcommand(string name, string description, RestRequest request) =>
        new Command(name, description).WithClient(async (parsed, cluster, cancel) =>
        {
            var response = await SendAsync(cluster, request, cancel).ConfigureAwait(false);
            MemberCalls.EnsureSuccess(response);
            Print(response.Body, parsed.Format());
            return ExitCode.Done;
        });

    /// <summary>
    /// Sends an upgrade request. A node that supports only cluster version 1 responds with 404, in which case the
    /// request is sent again to a member with a newer build.
    /// </summary>
    private static async Task<RestResponse> SendAsync(
        KvorumClient cluster, RestRequest request, CancellationToken cancel)
    {
        var response = await cluster.SendAsync(request, cancel).ConfigureAwait(false);
        if (response.Status != 404)
        {
            return response;
        }

        var view = await ClusterView.AskAsync(cluster, cluster.Options.Endpoints, cluster.Options.Timeout, cancel)
            .ConfigureAwait(false);
        if (view.Answered.FirstOrDefault(one => one.SupportedVersion > Kv.ClusterVersion.Initial)?.Endpoint is { } url)
        {
            using var upgraded = new KvorumClient(cluster.Options with { Endpoints = [url] });
            return await upgraded.SendAsync(request, cancel).ConfigureAwait(false);
        }

        var old = string.Join(", ", view.Answered.Select(node => node.Title));
        return old.Length == 0 ? response : throw new CommandFailedException(
            ExitCode.Failed, $"All reachable members support only cluster version 1: {old}. Upgrade them first.");
    }

    private static void Print(byte[] body, string format)
    {
        var status = NodeResponse.Read<UpgradeReport>(body);
        if (format != OutputFormat.Table)
        {
            Console.WriteLine(format == OutputFormat.Json ? ChangeText.Json(body) : $"{status.ClusterVersion}");
            return;
        }

        var table = Terminal.Table("NAME", "SUPPORTED VERSION", "CONNECTED");
        foreach (var member in status.Members)
        {
            table.AddRow(
                new Text(member.Name), new Text(member.Version is { } version ? $"{version}" : "unknown"),
                new Text(member.Connected ? "yes" : "no"));
        }

        Terminal.Output().Write(table);
        var rollback = status.RollbackRelease is { } release
            ? $"Rollback is possible to release {release} or later."
            : UpgradeFindings.RollbackText(status.RollbackPossible);
        Console.WriteLine($"Cluster version {status.ClusterVersion}. {rollback} {status.Advice}".TrimEnd());
        if (status.SupportedVersion >= Kv.ClusterVersion.Unattended)
        {
            Console.WriteLine(
                $"From cluster version {Kv.ClusterVersion.Unattended} on, a node without --auto-compaction-retention "
                + "drops the oldest history when space runs out. Set it to 0 to keep all history. The memory "
                + "engine's quota is then at most 5/8 of the memory limit.");
        }
    }
}

using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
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
            var response = await cluster.SendAsync(request, cancel).ConfigureAwait(false);
            if (response.Status == 404)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, "--endpoints: expected a Kvorum node, found etcd or another server.");
            }

            MemberCalls.EnsureSuccess(response);
            Print(response.Body, parsed.Format());
            return ExitCode.Done;
        });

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

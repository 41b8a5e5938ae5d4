using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Members;

namespace Kvorum.Commands.Doctor;

/// <summary>'kvorum alarm': lists and clears alarms. It uses etcd's API, which every release supports.</summary>
internal static class AlarmCommand
{
    public static Command Create() => new("alarm", "List or clear the NOSPACE and CORRUPT alarms.")
    {
        Subcommand("list", "List the active alarms.", "", (cluster, cancel) => cluster.ListAlarmsAsync(null, cancel)),
        Subcommand(
            "disarm", "Clear all alarms. A member that is still above its quota raises NOSPACE again.", "Cleared ",
            (cluster, cancel) => cluster.DisarmAlarmsAsync(null, cancel)),
    };

    private static Command Subcommand(
        string name, string description, string verb,
        Func<KvorumClient, CancellationToken, Task<IReadOnlyList<ClusterAlarm>>> call) =>
        new Command(name, description).WithClient(async (parsed, cluster, cancel) =>
        {
            var found = await call(cluster, cancel).ConfigureAwait(false);

            // Use a local read, because a CORRUPT alarm blocks reads that need a quorum.
            var members = found.Count == 0
                ? null
                : await new MemberCalls(cluster).ListLocallyAsync(cancel).ConfigureAwait(false);
            var alarms = found.Select(alarm => new JsonObject
            {
                ["alarm"] = alarm.Kind.ToString().ToUpperInvariant(),
                ["name"] = members?.Report.Members.FirstOrDefault(one => one.Id == $"{alarm.MemberId:x16}")?.Name,
                ["id"] = $"{alarm.MemberId:x16}",
            });
            Print(parsed.Format(), verb, [.. alarms]);
            return ExitCode.Done;
        });

    private static void Print(string format, string verb, JsonObject[] alarms)
    {
        if (format == OutputFormat.Json)
        {
            Console.WriteLine(OutputFormat.Document(alarms.ToJson()));
            return;
        }

        foreach (var alarm in alarms)
        {
            Console.WriteLine(format == OutputFormat.Simple
                ? $"{alarm["alarm"]}, {alarm["name"] ?? "-"}, {alarm["id"]}"
                : $"{verb}{alarm["alarm"]} of member {alarm["name"] ?? alarm["id"]}");
        }

        if (alarms.Length == 0 && format == OutputFormat.Table)
        {
            Console.WriteLine("No alarm is active.");
        }
    }
}

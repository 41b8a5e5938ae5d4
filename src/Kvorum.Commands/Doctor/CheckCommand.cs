using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Kvorum.Commands.Members;
using Kvorum.Server.Health;

namespace Kvorum.Commands.Doctor;

/// <summary>'kvorum check consistency': compares the data of a running cluster's nodes.</summary>
internal static class CheckCommand
{
    public static Command Create() => new("check", "Check a running cluster.") { Consistency() };

    private static Command Consistency()
    {
        var mirrors = new Option<bool>("--mirrors")
        {
            Description = "Also compare and repair each node's Redis mirror.",
        };
        var command = new Command(
            "consistency",
            "Compare the data of all nodes. Exits with 1 on a difference, 4 if inconclusive.") { mirrors };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var check = new ConsistencyCheck(cluster, cluster.Options.Endpoints, cluster.Options.Timeout);
            var result = await check.RunAsync(cancel).ConfigureAwait(false);
            if (parsed.GetValue(mirrors))
            {
                var mirrorCheck = new MirrorCheck(cluster, cluster.Options.Endpoints, cluster.Options.Timeout);
                result = result with { Mirrors = await mirrorCheck.RunAsync(cancel).ConfigureAwait(false) };
            }

            foreach (var node in result.Ignored)
            {
                Console.Error.WriteLine(
                    $"{node.Title} does not respond and is not a member's address; remove it from --endpoints.");
            }

            var format = parsed.Format();
            if (format != OutputFormat.Table)
            {
                OutputFormat.Print(format, Json(result));
            }
            else
            {
                Print(result);
            }

            return result.IsConsistent switch
            {
                true => ExitCode.Done,
                false => ExitCode.Failed,
                null => ExitCode.Unavailable,
            };
        });
    }

    private static void Print(ConsistencyResult result)
    {
        if (result.State is { } state)
        {
            PrintOne("State", "log index", state);
        }
        else
        {
            Console.WriteLine(
                "State: not compared, because the busy nodes were never at the same log index. The result is based on "
                + "the keys.");
        }

        if (result.Keys is { } keys)
        {
            PrintOne("Keys", "revision", keys);
        }

        PrintMirrors(result.Mirrors);
        foreach (var (node, why) in result.Missing)
        {
            Console.Error.WriteLine($"{node} could not be compared: {why}");
        }

        Console.WriteLine(result.IsConsistent switch
        {
            true => "Consistent.",
            false when result.AreNodesEqual => "The nodes are consistent. Mirrors differed and were repaired.",
            false => $"NOT CONSISTENT. {ReplicaFindings.Remedy}",
            null => "Inconclusive: no difference was found, but not all nodes were compared.",
        });
    }

    private static void PrintMirrors(IReadOnlyList<MirrorResult>? mirrors)
    {
        foreach (var (node, url, found, problem) in mirrors ?? [])
        {
            Console.WriteLine(found switch
            {
                null => $"Mirror of {node}: not compared: {problem}.",
                { IsEqual: true } =>
                    $"Mirror of {node}: equal at revision {found.Revision}, {found.Keys} keys ({url}).",
                _ => $"Mirror of {node}: differing keys repaired: {found.Repaired}; extra keys removed: "
                    + $"{found.Removed} ({url}).",
            });
        }

        if (mirrors is { Count: 0 })
        {
            Console.Error.WriteLine("No node has a mirror; configure one with 'kvorum serve --mirror URL'.");
        }
    }

    private static void PrintOne(string what, string point, HashComparison comparison)
    {
        var nodes = string.Join(", ", comparison.Hashes.Select(one => one.Node));
        var at = $"{point} {ChangeText.Number((ulong)comparison.At)}";
        Console.WriteLine(comparison.IsEqual
            ? $"{what}: equal at {at} on {nodes} (hash {comparison.Hashes[0].Hash})."
            : $"{what}: {comparison.Difference()}, at {at}: "
                + $"{string.Join(", ", comparison.Hashes.Select(one => $"{one.Node} {one.Hash}"))}.");
    }

    private static string Json(ConsistencyResult result)
    {
        var json = new JsonObject
        {
            ["consistent"] = result.IsConsistent,
            ["state"] = Json("log_index", result.State),
            ["keys"] = Json("revision", result.Keys),
        }.WithOptional("mirrors", result.Mirrors?.Select(Json).ToJson());
        json["missing"] = ByNode(result.Missing);
        return OutputFormat.Document(json);
    }

    private static JsonObject Json(MirrorResult mirror) =>
        new JsonObject { ["node"] = mirror.Node, ["url"] = mirror.Url, ["problem"] = mirror.Problem }
            .WithOptional("equal", mirror.Found?.IsEqual)
            .WithOptional("revision", mirror.Found?.Revision)
            .WithOptional("keys", mirror.Found?.Keys)
            .WithOptional("repaired_keys", mirror.Found?.Repaired)
            .WithOptional("removed_keys", mirror.Found?.Removed);

    private static JsonObject? Json(string point, HashComparison? comparison) => comparison is null
        ? null
        : new() { [point] = comparison.At, ["equal"] = comparison.IsEqual, ["hashes"] = ByNode(comparison.Hashes) };

    private static JsonObject ByNode(IEnumerable<(string Node, string Text)> items) =>
        items.ToJson(item => item.Node, item => item.Text);
}

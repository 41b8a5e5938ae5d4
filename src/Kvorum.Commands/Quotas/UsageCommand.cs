using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Auth;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Quotas;

/// <summary>'kvorum usage': shows the storage used by each prefix and the load caused by each user.</summary>
internal static class UsageCommand
{
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);

    public static Command Create()
    {
        var prefix = new Argument<string?>("PREFIX")
        {
            Description = "Show the level below this prefix. [default: all keys]",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var delimiter = new Option<string?>("--delimiter")
        {
            Description = "What ends a level; '' lists the largest keys. [default: /]",
            HelpName = "TEXT",
        };
        var limit = Numbers.Option("--limit", 1, 1_000);
        limit.Description = "The most prefixes, and the most users, to show. [default: 20]";
        limit.HelpName = "COUNT";
        var by = new Option<string?>("--by") { Description = "Show only one part. By user needs no quorum." };
        by.AcceptOnlyFromAmong("prefix", "user");
        var command = new Command("usage", "Show what fills the store, and which users cause the load.")
        {
            prefix, delimiter, limit, by,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var rows = (int)(parsed.GetValue(limit) ?? 20);
            var store = parsed.GetValue(by) == "user" ? null : await cluster.Quotas.GetUsageAsync(
                parsed.GetValue(prefix) ?? "", parsed.GetValue(delimiter) ?? "/", rows, cancel).ConfigureAwait(false);
            var load = parsed.GetValue(by) == "prefix" ? null : await LoadAsync(cluster, cancel).ConfigureAwait(false);
            return Print(parsed, store, load is null ? null : load with { Users = [.. load.Users.Take(rows)] });
        });
    }

    /// <summary>Sums the load over all members, including those that are not among the endpoints.</summary>
    private static async Task<ClusterLoad> LoadAsync(KvorumClient cluster, CancellationToken cancel)
    {
        var view = await ClusterView.AskAsync(cluster, cluster.Options.Endpoints, SurveyTimeout, cancel)
            .ConfigureAwait(false);
        var nodes = view.Answered.Select(node => node.Endpoint).OfType<Uri>().ToList();
        var load = await cluster.Quotas.GetLoadAtAsync(nodes, cancel).ConfigureAwait(false);
        var silent = view.Nodes.Where(node => node.Problem is not null && !load.Nodes.Contains(node.Name))
            .Select(node => $"{node.Title}: {view.ProblemOf(node)}");
        return load with { Problems = [.. silent, .. load.Problems] };
    }

    private static int Print(ParseResult parsed, StoreUsage? store, ClusterLoad? load)
    {
        foreach (var problem in load?.Problems ?? [])
        {
            Console.Error.WriteLine($"Warning: the load lacks {ByteText.Shown(problem).TrimEnd('.')}.");
        }

        if (parsed.Format() == OutputFormat.Json)
        {
            return AuthVerb.Print(parsed, [], (store is null ? [] : UsageText.ToJson(store.Total))
                .WithOptional("prefixes", store?.Largest.Select(UsageText.ToJson).ToJson())
                .WithOptional("users", load?.Users.Select(ToJson).ToJson())
                .WithOptional("nodes", load?.Nodes.ToJson()).WithOptional("problems", load?.Problems.ToJson()));
        }

        var text = new UsageText(parsed.Format());
        var isTable = parsed.Format() == OutputFormat.Table;
        if (store is not null)
        {
            PrintStore(text, store, isTable);
        }

        if (store is not null && load is not null)
        {
            Console.WriteLine();
        }

        if (load is not null)
        {
            PrintLoad(text, load, isTable);
        }

        return ExitCode.Done;
    }

    private static void PrintStore(UsageText text, StoreUsage store, bool isTable)
    {
        var total = store.Total;
        var rest = new PrefixUsage(
            "(others)", total.Bytes - store.Largest.Sum(one => one.Bytes),
            total.Keys - store.Largest.Sum(one => one.Keys), new());
        IEnumerable<PrefixUsage> sums = isTable && total.Keys > 0 ? [rest, total with { Prefix = "(total)" }] : [];
        var rows = store.Largest.Concat(sums.Where(one => one.Keys > 0)).Select(one => (string[])
        [
            text.Name(one.Prefix), text.Of(one.Bytes, one.Limits.Bytes, text.Size),
            text.Of(one.Keys, one.Limits.Keys, text.Count), $"{100 * one.Bytes / Math.Max(1, total.Bytes)}%",
        ]);
        text.Print(["PREFIX", "SIZE", "KEYS", "SHARE"], [.. rows], whenEmpty: "No keys.");
    }

    private static void PrintLoad(UsageText text, ClusterLoad load, bool isTable)
    {
        var rows = load.Users.Select(one => (string[])
        [
            isTable && one.User.Length == 0 ? "(anonymous)" : text.Name(one.User),
            one.RequestsPerSecond.ToString("0.#", CultureInfo.InvariantCulture), text.Count(one.Refused),
            text.Of(one.Leases, one.Limits.Leases, text.Count), text.Count(one.Sessions), text.Count(one.Connections),
            text.Count(one.Streams), text.Count(one.Watchers), text.Size(one.MemoryBytes),
        ]);
        text.Print(
            ["USER", "REQUESTS/S", "REFUSED", "LEASES", "SESSIONS", "CONNECTIONS", "STREAMS", "WATCHERS", "MEMORY"],
            [.. rows], whenEmpty: "No user causes load or holds anything.");
        if (isTable)
        {
            Console.WriteLine($"Load summed over {ByteText.Shown(string.Join(", ", load.Nodes))}.");
        }
    }

    private static JsonObject ToJson(UserUsage user) => new()
    {
        ["user"] = user.User,
        ["requests_per_second"] = user.RequestsPerSecond,
        ["requests"] = user.Requests,
        ["refused"] = user.Refused,
        ["leases"] = user.Leases,
        ["sessions"] = user.Sessions,
        ["connections"] = user.Connections,
        ["streams"] = user.Streams,
        ["watchers"] = user.Watchers,
        ["memory_bytes"] = user.MemoryBytes,
        ["limits"] = QuotaJson.Of(user.Limits),
    };
}

using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Spectre.Console;

namespace Kvorum.Commands.Locks;

/// <summary>'kvorum locks' and 'kvorum queues'. The node builds the listings, as it does for the dashboard.</summary>
internal static class ListingCommands
{
    public static Command Locks() =>
        Create("locks", "Show who holds each lock or leads each election, and who waits.", LocksAsync);

    public static Command Queues() =>
        Create("queues", "Show each queue's depth, oldest item and dead letters.", QueuesAsync);

    public static async Task<int> LocksAsync(
        KvorumClient cluster, ListingQuery query, string format, CancellationToken cancel)
    {
        var listing = await ReadAsync<LockReport>(cluster, "locks", query, format, cancel).ConfigureAwait(false);
        var table = Terminal.Table("NAME", "KIND", "STATE", "SINCE", "USER", "CLIENT SAYS", "VALUE", "TOKEN", "ID")
            .Optional("ID", "TOKEN", "KIND");
        Print(format, listing, table, $"No lock is held and no election has a candidate{query.Scope}.", one =>
            one.Contenders.Select(contender => (string?[])
            [
                Shown(one.Name), one.Kind, contender.State, Since(contender, listing.Time, format),
                Shown(contender.User), Claim(contender, format), Shown(contender.Value, format),
                $"{contender.Asked.Revision}", Shown(contender.Id),
            ]));
        foreach (var one in listing.Items.Where(one => one.Partial || one.Count > one.Contenders.Count))
        {
            Console.Error.WriteLine(one.Partial
                ? $"Incomplete: {Shown(one.Name)}/ has too many keys to tell who holds it."
                : $"Incomplete: {Shown(one.Name)} has {one.Count - one.Contenders.Count} more contenders.");
        }

        return End("locks", listing.Next);
    }

    private static async Task<int> QueuesAsync(
        KvorumClient cluster, ListingQuery query, string format, CancellationToken cancel)
    {
        var listing = await ReadAsync<QueueReport>(cluster, "queues", query, format, cancel).ConfigureAwait(false);
        var table = Terminal.Table("NAME", "DEPTH", "TAKEN", "DELAYED", "DEAD", "OLDEST", "ATTEMPT", "VALUE")
            .Optional("VALUE", "ATTEMPT");
        Print(format, listing, table, $"No queue has items or dead letters{query.Scope}.", one =>
        [
            [
                Shown(one.Name), $"{one.Depth}", $"{one.Taken}", $"{one.Delayed}", $"{one.Dead}",
                one.Oldest is { } oldest ? When(oldest.Since, listing.Time, format) : null, $"{one.Oldest?.Attempt}",
                Shown(one.Oldest?.Value, format),
            ],
        ]);
        foreach (var one in listing.Items.Where(one => one.Partial))
        {
            Console.Error.WriteLine(
                $"Incomplete: {Shown(one.Name)} has more keys than were counted, and may have an older item.");
        }

        if (format == OutputFormat.Table && listing.Items.Any(one => one.Dead > 0))
        {
            Console.Error.WriteLine("'kvorum dead-letters list NAME' shows a queue's dead letters.");
        }

        return End("queues", listing.Next);
    }

    private static Command Create(
        string name, string description, Func<KvorumClient, ListingQuery, string, CancellationToken, Task<int>> run)
    {
        var prefix = new Argument<string?>("PREFIX")
        {
            Description = "Only names that start with this, which is faster in a large store. [default: all]",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var limit = Numbers.Option("--limit", 1, 10_000);
        limit.Description = "The most names to show. [default: 100]";
        limit.HelpName = "COUNT";
        var cursor = new Option<string?>("--cursor")
        {
            Description = "Continue an incomplete listing, with the text that it printed.",
            HelpName = "TEXT",
        };
        return new Command(name, description) { prefix, limit, cursor }.WithClient((parsed, cluster, cancel) => run(
            cluster, new(parsed.GetValue(prefix) ?? "", parsed.GetValue(limit) ?? 100, parsed.GetValue(cursor) ?? ""),
            parsed.Format(), cancel));
    }

    /// <summary>Fetches a listing, and prints it if the output format is JSON.</summary>
    private static async Task<Listing<T>> ReadAsync<T>(
        KvorumClient cluster, string what, ListingQuery query, string format, CancellationToken cancel)
    {
        var response = await cluster.SendAsync(query.Request(what), cancel).ConfigureAwait(false);
        if (!response.IsSuccess)
        {
            throw new CommandFailedException(
                response.Status == 400 ? ExitCode.Usage : ExitCode.Failed,
                response.Status == 404
                    ? $"The server cannot list {what}: it is not a Kvorum node."
                    : response.Error);
        }

        var listing = NodeResponse.Read<Listing<T>>(response.Body);
        if (format == OutputFormat.Json && JsonNode.Parse(response.Body) is { } document)
        {
            Console.WriteLine(OutputFormat.Document(document));
        }

        return listing;
    }

    private static void Print<T>(
        string format, Listing<T> listing, FittedTable table, string whenEmpty, Func<T, IEnumerable<string?[]>> rowsOf)
    {
        var rows = listing.Items.SelectMany(rowsOf).ToList();
        if (format == OutputFormat.Simple)
        {
            rows.ForEach(row => Console.WriteLine(string.Join(", ", row)));
        }
        else if (format == OutputFormat.Table && rows.Count > 0)
        {
            rows.ForEach(row => table.AddRow(row.Select(cell => new Text(cell is [_, ..] ? cell : "-"))));
            Terminal.Output().Write(table);
        }
        else if (format == OutputFormat.Table && listing.Next is null)
        {
            Console.WriteLine(whenEmpty);
        }
    }

    private static int End(string what, string? next)
    {
        if (next is not null)
        {
            Console.Error.WriteLine(
                $"Incomplete: there may be more {what}. Give a PREFIX, or continue with --cursor={Shown(next)}");
        }

        return ExitCode.Done;
    }

    private static string Since(Contender contender, DateTimeOffset now, string format) =>
        When(contender.Since, now, format)
        + (format == OutputFormat.Table && contender is { Since.Exact: false, Asked.Exact: true }
            ? $"; asked {Age(contender.Asked.Time, now)} ago"
            : "");

    /// <summary>Formats a time and its age. The age uses the node's clock, which also recorded the time.</summary>
    private static string When(RevisionTime at, DateTimeOffset now, string format) =>
        ClockText.Of(at, format)
        + (format == OutputFormat.Table ? $" ({(at.Exact ? "" : "over ")}{Age(at.Time, now)})" : "");

    private static string Age(DateTimeOffset time, DateTimeOffset now) =>
        TimeText.Of(Math.Max(0, (long)(now - time).TotalSeconds));

    /// <summary>
    /// Formats the account, host and process that a client holding or waiting for a lock reported about itself. It adds
    /// the request time that the client reported only if the node does not know that time exactly, for example after
    /// the node has restarted.
    /// </summary>
    private static string? Claim(Contender contender, string format) => contender.Claim is not { } claim ? null : Shown(
        $"{claim.Account}@{claim.Host} {claim.Process} pid {claim.Pid}"
        + (claim.Time is { } time && !contender.Asked.Exact ? $" asked {ClockText.Of(time, format)}" : ""));

    private static string? Shown(string? text) => text is null ? null : ByteText.Shown(text);

    private static string Shown(EncodedBytes name) => ByteText.Shown(name.ToBytes());

    private static string? Shown(EncodedBytes? value, string format)
    {
        const int TableCellsMax = 40;
        var text = value is null ? null : Shown(value) + (value.ToBytes().Length < value.Size ? "…" : "");
        return text is not null && format == OutputFormat.Table ? ShownText.Fit(text, TableCellsMax) : text;
    }
}

internal sealed record ListingQuery(string Prefix, long Limit = 100, string Cursor = "")
{
    public string Scope =>
        (Prefix.Length == 0 ? "" : $" under the prefix {UserInputText.Quote(Prefix)}")
        + ", among the keys that you may read";

    public RestRequest Request(string what) => RestRequest.Get(
        $"/v1/{what}?prefix={Uri.EscapeDataString(Prefix)}&limit={Limit}&cursor={Uri.EscapeDataString(Cursor)}");
}

using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Spectre.Console;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum history': prints a key's versions and deletions, newest first, and why the list ends.</summary>
internal static class HistoryCommand
{
    private const int LimitDefault = 20;
    private const int LimitMax = 10_000;

    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key." };
        var limit = Numbers.Option("--limit", 1, LimitMax);
        limit.Description = $"The most versions and deletions to show. [default: {LimitDefault}]";
        limit.HelpName = "COUNT";
        var at = Numbers.Option("--at", 1, long.MaxValue);
        at.Description = "Start at this revision. [default: the latest]";
        at.HelpName = "REVISION";
        var command = new Command("history", "Show a key's versions and deletions, newest first.") { key, limit, at };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var count = (int)(parsed.GetValue(limit) ?? LimitDefault);
            var history = new KeyHistory(cluster, KeyCalls.Required(parsed.GetRequiredValue(key)), count);
            var rows = history.ReadAsync(parsed.GetValue(at), cancel);
            var clock = new RevisionClock(cluster);
            var format = parsed.Format();
            if (format == OutputFormat.Json)
            {
                await PrintJsonAsync(history, rows, clock, cancel).ConfigureAwait(false);
                return ExitCode.Done;
            }

            await (format == OutputFormat.Table ? PrintTableAsync(rows, clock, cancel) : PrintLinesAsync(rows))
                .ConfigureAwait(false);
            await Console.Error.WriteLineAsync(history.End.Text, CancellationToken.None).ConfigureAwait(false);
            return ExitCode.Done;
        });
    }

    private static async Task PrintJsonAsync(
        KeyHistory history, IAsyncEnumerable<HistoryRow> rows, RevisionClock clock, CancellationToken cancel)
    {
        using var output = Console.OpenStandardOutput();
        using var json = new Utf8JsonWriter(
            output, KeyList.JsonOptions(OperatingSystem.IsWindows() && Console.IsOutputRedirected));
        var deletions = new JsonArray();
        await foreach (var (revision, version) in rows.ConfigureAwait(false))
        {
            if (json.CurrentDepth == 0) // A missing key prints nothing.
            {
                json.WriteStartObject();
                json.WriteStartArray("versions");
            }

            JsonNode item = version is null ? new JsonObject { ["revision"] = revision } : KeyJson.Of(version);
            if (await clock.TimeOfAsync(revision, cancel).ConfigureAwait(false) is { } written)
            {
                item["time"] = written.Time;
                item["exact"] = written.Exact;
            }

            if (version is null)
            {
                deletions.Add(item);
                continue;
            }

            item.WriteTo(json);
            await json.FlushAsync(cancel).ConfigureAwait(false);
        }

        json.WriteEndArray();
        json.WritePropertyName("deletions");
        deletions.WriteTo(json);
        json.WriteString("end", history.End.Word);
        json.WriteEndObject();
        await json.FlushAsync(cancel).ConfigureAwait(false);
        output.WriteByte((byte)'\n');
    }

    private static async Task PrintTableAsync(
        IAsyncEnumerable<HistoryRow> rows, RevisionClock clock, CancellationToken cancel)
    {
        var table = Terminal.Table("REVISION", "TIME", "VERSION", "VALUE");
        await foreach (var (revision, version) in rows.ConfigureAwait(false))
        {
            var written = await clock.TimeOfAsync(revision, cancel).ConfigureAwait(false);
            table.AddRow(
                new Text($"{revision}"), new Text(written is null ? "-" : ClockText.Of(written, OutputFormat.Table)),
                new Text(version is null ? "deleted" : $"{version.Version}"),
                new Text(version is null ? "" : ByteText.Short(version.Value)));
        }

        Terminal.Output().Write(table);
    }

    private static async Task PrintLinesAsync(IAsyncEnumerable<HistoryRow> rows)
    {
        await foreach (var (revision, version) in rows.ConfigureAwait(false))
        {
            var value = version is null ? "" : ByteText.Shown(version.Value);
            Console.WriteLine($"{revision}, {version?.Version ?? 0}, {value}");
        }
    }
}

using System.CommandLine;
using System.Text.Json;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Spectre.Console;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum history KEY': prints a key's versions, newest first, and why the list ends.</summary>
internal static class HistoryCommand
{
    private const int LimitDefault = 20;
    private const int LimitMax = 10_000;

    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key." };
        var limit = Numbers.Option("--limit", 1, LimitMax);
        limit.Description = $"The most versions to show. [default: {LimitDefault}]";
        limit.HelpName = "COUNT";
        var at = Numbers.Option("--at", 1, long.MaxValue);
        at.Description = "Start at this revision; for a deleted key, one at which it existed. [default: the latest]";
        at.HelpName = "REVISION";
        var command = new Command("history", "Show a key's versions, newest first.") { key, limit, at };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var options = new ReadOptions { AtRevision = parsed.GetValue(at) };
            var versions = cluster.ReadHistoryAsync(KeyCalls.Required(parsed.GetRequiredValue(key)), options, cancel);
            var count = parsed.GetValue(limit) ?? LimitDefault;
            var format = parsed.Format();
            await (format == OutputFormat.Json
                ? PrintJsonAsync(versions, count)
                : PrintTextAsync(versions, count, isTable: format == OutputFormat.Table)).ConfigureAwait(false);
            return ExitCode.Done;
        });
    }

    /// <summary>Passes on one version at a time, so that a history of large values needs little memory.</summary>
    /// <returns>Why the list ends, as a word for JSON and as a sentence.</returns>
    private static async Task<(string Word, string Text)> WalkAsync(
        IAsyncEnumerable<KeyValue> versions, long limit, Action<KeyValue> show)
    {
        KeyValue? oldest = null;
        await foreach (var (index, version) in versions.Index().ConfigureAwait(false))
        {
            if (index == limit)
            {
                return ("limit", $"The limit of {limit} ends the list; '--at {version.ModRevision}' continues it.");
            }

            show(version);
            oldest = version;
        }

        return oldest switch
        {
            null => throw KeyCalls.NotFound("For a deleted key, give --at a revision from just before the deletion."),
            { Version: 1 } => ("created", $"The key was created at revision {oldest.ModRevision}."),
            _ => ("compacted", $"The versions before revision {oldest.ModRevision} are compacted."),
        };
    }

    private static async Task PrintJsonAsync(IAsyncEnumerable<KeyValue> versions, long limit)
    {
        using var output = Console.OpenStandardOutput();
        using var json = new Utf8JsonWriter(
            output, KeyList.JsonOptions(OperatingSystem.IsWindows() && Console.IsOutputRedirected));
        var end = await WalkAsync(versions, limit, version =>
        {
            if (json.CurrentDepth == 0) // A missing key prints nothing.
            {
                json.WriteStartObject();
                json.WriteStartArray("versions");
            }

            KeyJson.Of(version).WriteTo(json);
            json.Flush();
        }).ConfigureAwait(false);
        json.WriteEndArray();
        json.WriteString("end", end.Word);
        json.WriteEndObject();
        await json.FlushAsync().ConfigureAwait(false);
        output.WriteByte((byte)'\n');
    }

    private static async Task PrintTextAsync(IAsyncEnumerable<KeyValue> versions, long limit, bool isTable)
    {
        var table = Terminal.Table("REVISION", "VERSION", "VALUE");
        var end = await WalkAsync(versions, limit, isTable ? AddRow : PrintLine).ConfigureAwait(false);
        if (isTable)
        {
            Terminal.Output().Write(table);
        }

        await Console.Error.WriteLineAsync(end.Text).ConfigureAwait(false);

        void AddRow(KeyValue one) => table.AddRow(
            [new Text($"{one.ModRevision}"), new Text($"{one.Version}"), new Text(ByteText.Short(one.Value))]);

        static void PrintLine(KeyValue one) =>
            Console.WriteLine($"{one.ModRevision}, {one.Version}, {ByteText.Shown(one.Value)}");
    }
}

using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum watch KEY': prints a line for each change, until Ctrl-C.</summary>
internal static class WatchCommand
{
    /// <summary>How often the connection state is checked. Shorter interruptions may go unreported.</summary>
    private static readonly TimeSpan ConnectionCheckInterval = TimeSpan.FromSeconds(2);

    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key, or the prefix with --prefix." };
        var prefix = new Option<bool>("--prefix") { Description = "Watch all keys with this prefix; '' for all keys." };
        var from = Numbers.Option("--from", 1, long.MaxValue);
        from.Description = "Start at this revision. [default: the next]";
        from.HelpName = "REVISION";
        var previous = new Option<bool>("--previous") { Description = "Also show the previous value." };
        var output = OutputFormat.Option();
        var client = new ClientOptions();
        var command = new Command(
            "watch", "Print each change once and in order until Ctrl-C, even if nodes fail.")
        {
            key, prefix, from, previous, output,
        };
        client.AddTo(command);
        command.SetAction((parsed, _) => EndlessRun.RunAsync(async stop =>
        {
            var range = KeyCalls.RangeOf(parsed.GetRequiredValue(key), parsed.GetValue(prefix));
            using var cluster = await client.OpenAllAsync(parsed, stop).ConfigureAwait(false);

            // Read the current revision first, so that the command fails if the cluster is unreachable. The watch
            // itself would retry forever.
            var next = await NextRevisionAsync(cluster, range, stop).ConfigureAwait(false);
            var start = parsed.GetValue(from) ?? next;
            var options = new WatchOptions { FromRevision = start, WithPrevious = parsed.GetValue(previous) };
            Console.Error.WriteLine($"Watching from revision {start}; press Ctrl-C to stop.");
            await PrintAsync(cluster, cluster.Watch(range, options), parsed.GetRequiredValue(output), stop)
                .ConfigureAwait(false);
        }));
        return command;
    }

    private static async Task<long> NextRevisionAsync(KvorumClient cluster, KeyRange range, CancellationToken cancel)
    {
        var options = new ListOptions { Limit = 1, IsKeysOnly = true };
        return (await cluster.ListAsync(range, options, cancel).ConfigureAwait(false)).Revision + 1;
    }

    private static async Task PrintAsync(KvorumClient cluster, Watcher watcher, string format, CancellationToken stop)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var breaks = ReportDisconnectsAsync(cluster.Options, watcher, end.Token);
        try
        {
            await foreach (var told in watcher.WithCancellation(stop).ConfigureAwait(false))
            {
                foreach (var change in told.Changes)
                {
                    Console.WriteLine(format == OutputFormat.Json ? Json(change) : Text(change));
                }
            }
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false);
            await breaks.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Reports lost and restored connections on stderr, because the watch itself reconnects silently.
    /// </summary>
    private static async Task ReportDisconnectsAsync(
        KvorumClientOptions options, Watcher watcher, CancellationToken end)
    {
        var wasConnected = true;
        var told = Array.Empty<string>();
        using var timer = new PeriodicTimer(ConnectionCheckInterval);
        while (await timer.WaitForNextTickAsync(end).ConfigureAwait(false))
        {
            if (watcher.IsConnected != wasConnected)
            {
                wasConnected = !wasConnected;
                Console.Error.WriteLine(wasConnected
                    ? "Watch reconnected; no changes were missed."
                    : "Watch disconnected; retrying.");
            }

            var causes = wasConnected ? [] : await FindCausesAsync(options, end).ConfigureAwait(false);
            foreach (var cause in causes.Except(told))
            {
                Console.Error.WriteLine(cause);
            }

            told = causes;
        }
    }

    /// <summary>
    /// Finds out why the endpoints are unreachable. Creates a new client for this, because a client diagnoses a
    /// connection failure only if the endpoint has never responded to that client.
    /// </summary>
    private static async Task<string[]> FindCausesAsync(KvorumClientOptions options, CancellationToken cancel)
    {
        using var fresh = new KvorumClient(options);
        var attempts = await Task.WhenAll(options.Endpoints.Select(
            url => fresh.SendToAsync(url, RestRequest.Get("/version"), ConnectionCheckInterval, cancel)))
            .ConfigureAwait(false);
        return [.. options.Endpoints.Zip(attempts)
            .Where(one => one.Second.Response is null)
            .Select(one => $"{ServeSettings.UrlText(one.First)}: {one.Second.Problem}")];
    }

    private static string Text(KeyChange change)
    {
        var revision = change.Revision.ToString(CultureInfo.InvariantCulture);
        var key = ByteText.Shown(change.Key);
        var line = change.IsDelete
            ? $"{revision}, delete, {key}"
            : $"{revision}, put, {key}, {ByteText.Shown(change.Current.Value)}";
        return change.Previous is { } previous ? $"{line}, before: {ByteText.Shown(previous.Value)}" : line;
    }

    private static string Json(KeyChange change)
    {
        var json = new JsonObject { ["revision"] = change.Revision, ["type"] = change.IsDelete ? "delete" : "put" };
        json = change.IsDelete ? json.With("key", change.Key) : json.With(change.Current);
        return OutputFormat.Line(json.WithOptional("previous", change.Previous is { } old ? KeyJson.Of(old) : null));
    }
}

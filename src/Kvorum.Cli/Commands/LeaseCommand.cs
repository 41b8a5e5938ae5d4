using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Cli.Client;
using Kvorum.Cli.Keys;
using Kvorum.Client;
using Spectre.Console;

namespace Kvorum.Cli.Commands;

/// <summary>'kvorum lease': keys that end by themselves unless somebody renews their lease.</summary>
internal static class LeaseCommand
{
    private const int RenewalsPerTtl = 3;

    /// <summary>Between two renewals, however long the lease lasts.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromDays(1);

    /// <summary>Between two tries when no node answers.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);

    public static Command Create() => new("lease", "Manage leases, which make keys expire.")
    {
        Grant(),
        Revoke(),
        List(),
        Show(),
        KeepAlive(),
    };

    private static Command Grant()
    {
        var ttl = Numbers.Argument("TTL", 1, Kv.LeaseGrant.TtlSecondsMax);
        ttl.Description = "Time to live in seconds; the cluster may raise it to its minimum.";
        var command = new Command("grant", "Create a lease and print its id, for 'kvorum put --lease'.")
        {
            ttl,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var id = await cluster.GrantFixedLeaseAsync(
                TimeSpan.FromSeconds(parsed.GetRequiredValue(ttl)), cancel: cancel).ConfigureAwait(false);
            if (parsed.Format() != OutputFormat.Json)
            {
                Console.WriteLine(LeaseText.Of(id)); // Before anything else can go wrong: nobody else knows the id.
                return ExitCode.Done;
            }

            var lease = await FindAsync(cluster, id, cancel).ConfigureAwait(false);
            Print(OutputFormat.Json, lease);
            return ExitCode.Done;
        });
    }

    private static Command Revoke()
    {
        var id = LeaseText.Argument();
        var command = new Command("revoke", "Revoke a lease and delete its keys.") { id };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var lease = LeaseText.Parse("ID", parsed.GetRequiredValue(id));
            if (!await cluster.RevokeLeaseAsync(lease, cancel: cancel).ConfigureAwait(false))
            {
                throw NotFound(lease);
            }

            OutputFormat.PrintDone(
                parsed.Format(), "OK", new() { ["lease"] = LeaseText.Of(lease) });
            return ExitCode.Done;
        });
    }

    private static Command List()
    {
        var command = new Command("list", "Print the id of every lease.");
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var leases = await cluster.ListLeasesAsync(cancel: cancel).ConfigureAwait(false);
            if (parsed.Format() == OutputFormat.Json)
            {
                Console.WriteLine(OutputFormat.Document(leases.Select(LeaseText.Of).ToJson()));
                return ExitCode.Done;
            }

            foreach (var lease in leases)
            {
                Console.WriteLine(LeaseText.Of(lease));
            }

            return ExitCode.Done;
        });
    }

    private static Command Show()
    {
        var id = LeaseText.Argument();
        var command = new Command("show", "Show a lease's remaining time and keys.") { id };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var wanted = LeaseText.Parse("ID", parsed.GetRequiredValue(id));
            var lease = await FindAsync(cluster, wanted, cancel).ConfigureAwait(false);
            Print(parsed.Format(), lease);
            return ExitCode.Done;
        });
    }

    private static Command KeepAlive()
    {
        var (id, output, client) = (LeaseText.Argument(), OutputFormat.Option(), new ClientOptions());
        var once = new Option<bool>("--once") { Description = "Renew once and exit." };
        var command = new Command("keep-alive", "Renew a lease until Ctrl-C. Exits with 3 if it has expired.")
        {
            id, once, output,
        };
        client.AddTo(command);
        command.SetAction((parsed, _) => EndlessRun.RunAsync(async stop =>
        {
            var lease = LeaseText.Parse("ID", parsed.GetRequiredValue(id));
            using var cluster = await client.OpenAllAsync(parsed, stop).ConfigureAwait(false);
            await RenewAsync(cluster, lease, parsed.GetRequiredValue(output), parsed.GetValue(once), stop)
                .ConfigureAwait(false);
        }));
        return command;
    }

    private static async Task RenewAsync(
        KvorumClient cluster, long lease, string format, bool isOnce, CancellationToken stop)
    {
        var (renewed, left) = (Stopwatch.StartNew(), TimeSpan.Zero);
        while (true)
        {
            var asked = Stopwatch.StartNew();
            try
            {
                left = await cluster.RenewLeaseAsync(lease, cancel: stop).ConfigureAwait(false)
                    ?? throw NotFound(lease);
            }
            catch (KvorumClientException e) when (e is not KvorumRefusedException && renewed.Elapsed < left)
            {
                await Console.Error.WriteLineAsync($"Renewal failed; retrying: {e.Message}").ConfigureAwait(false);
                await Task.Delay(RetryPause, stop).ConfigureAwait(false);
                continue; // The lease has not ended yet.
            }

            renewed = asked;
            var seconds = Seconds(left);
            Console.WriteLine(format == OutputFormat.Json
                ? OutputFormat.Line(new JsonObject { ["lease"] = LeaseText.Of(lease), ["seconds_left"] = seconds })
                : $"{LeaseText.Of(lease)}, {seconds}");
            if (isOnce)
            {
                return;
            }

            var pause = TimeSpan.FromTicks(Math.Min(left.Ticks / RenewalsPerTtl, PauseMax.Ticks));
            await Task.Delay(pause, stop).ConfigureAwait(false);
        }
    }

    private static async Task<LeaseState> FindAsync(KvorumClient cluster, long id, CancellationToken cancel) =>
        await cluster.FindLeaseAsync(id, cancel: cancel).ConfigureAwait(false) ?? throw NotFound(id);

    private static CommandFailedException NotFound(long id) =>
        new(ExitCode.NotFound, $"Lease {LeaseText.Of(id)} was not found; it may have expired.");

    private static void Print(string format, LeaseState lease)
    {
        switch (format)
        {
            case OutputFormat.Json:
                Console.WriteLine(OutputFormat.Document(new JsonObject
                {
                    ["lease"] = LeaseText.Of(lease.Id),
                    ["ttl_seconds"] = Seconds(lease.Ttl),
                    ["seconds_left"] = Seconds(lease.Left),
                    ["keys"] = lease.Keys.Select(key => new JsonObject().With("key", key)).ToJson(),
                }));
                break;
            case OutputFormat.Simple:
                string[] cells =
                    [LeaseText.Of(lease.Id), $"{Seconds(lease.Left)}", .. lease.Keys.Select(ByteText.Shown)];
                Console.WriteLine(string.Join(", ", cells));
                break;
            default:
                var table = Terminal.Table("LEASE", "SECONDS LEFT", "OF", "KEYS");
                var keys = lease.Keys.Select(ByteText.Short).DefaultIfEmpty("-").ToArray();
                table.AddRow(
                    new Text(LeaseText.Of(lease.Id)), new Text($"{Seconds(lease.Left)}"),
                    new Text($"{Seconds(lease.Ttl)}"), new Text(keys[0]));
                foreach (var key in keys[1..])
                {
                    table.AddRow(new Text(""), new Text(""), new Text(""), new Text(key));
                }

                Terminal.Output().Write(table);
                break;
        }
    }

    private static long Seconds(TimeSpan time) => (long)time.TotalSeconds;
}

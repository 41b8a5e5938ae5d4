using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Documents;
using Spectre.Console;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum lease': grants, renews, lists and revokes leases.</summary>
internal static class LeaseCommand
{
    private const int RenewalsPerTtl = 3;

    /// <summary>The longest interval between renewals, regardless of the TTL.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromDays(1);

    /// <summary>The delay before a failed renewal is retried.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan UserWaitMax = TimeSpan.FromSeconds(3);

    public static Command Create() => new("lease", "Manage leases, which make keys expire.")
    {
        Grant(),
        Revoke(),
        List(),
        Show(),
        KeepAlive(),
    };

    public static async Task<int> GrantAsync(
        KvorumClient cluster, long ttlSeconds, string format, CancellationToken cancel)
    {
        var id = await cluster.GrantFixedLeaseAsync(TimeSpan.FromSeconds(ttlSeconds), cancellationToken: cancel)
            .ConfigureAwait(false);
        if (format == OutputFormat.Json)
        {
            return await ShowAsync(cluster, id, format, cancel).ConfigureAwait(false);
        }

        Console.WriteLine(LeaseText.Of(id)); // Print the id before any other request can fail.
        return ExitCode.Done;
    }

    public static async Task<int> RevokeAsync(KvorumClient cluster, long id, string format, CancellationToken cancel)
    {
        if (!await cluster.RevokeLeaseAsync(id, cancellationToken: cancel).ConfigureAwait(false))
        {
            throw NotFound(id);
        }

        OutputFormat.PrintDone(format, "OK", new() { ["lease"] = LeaseText.Of(id) });
        return ExitCode.Done;
    }

    public static async Task<int> ListAsync(KvorumClient cluster, string format, CancellationToken cancel)
    {
        var ids = (await cluster.ListLeasesAsync(cancellationToken: cancel).ConfigureAwait(false)).Select(LeaseText.Of);
        foreach (var line in format == OutputFormat.Json ? [OutputFormat.Document(ids.ToJson())] : ids)
        {
            Console.WriteLine(line);
        }

        return ExitCode.Done;
    }

    public static async Task<int> ShowAsync(KvorumClient cluster, long id, string format, CancellationToken cancel)
    {
        var lease = await cluster.FindLeaseAsync(id, cancel).ConfigureAwait(false) ?? throw NotFound(id);
        Print(format, lease, format == OutputFormat.Simple ? null : await UserOfAsync(cluster, lease, cancel)
            .ConfigureAwait(false));
        return ExitCode.Done;
    }

    private static Command Grant()
    {
        var ttl = Numbers.Argument("TTL", 1, Kv.LeaseGrant.TtlSecondsMax, Amount.Seconds);
        ttl.Description = "Time to live in seconds; the cluster may raise it to its minimum.";
        return new Command("grant", "Create a lease and print its id, for 'kvorum put --lease'.") { ttl }.WithClient(
            (parsed, cluster, cancel) => GrantAsync(cluster, parsed.GetRequiredValue(ttl), parsed.Format(), cancel));
    }

    private static Command Revoke() => WithId("revoke", "Revoke a lease and delete its keys.", RevokeAsync);

    private static Command List() => new Command("list", "Print the id of every lease.")
        .WithClient((parsed, cluster, cancel) => ListAsync(cluster, parsed.Format(), cancel));

    private static Command Show() => WithId("show", "Show a lease's remaining time and keys.", ShowAsync);

    private static Command WithId(
        string name, string description, Func<KvorumClient, long, string, CancellationToken, Task<int>> run)
    {
        var id = LeaseText.Argument();
        return new Command(name, description) { id }.WithClient((parsed, cluster, cancel) =>
            run(cluster, LeaseText.Parse("ID", parsed.GetRequiredValue(id)), parsed.Format(), cancel));
    }

    private static Command KeepAlive()
    {
        var id = LeaseText.Argument();
        var output = OutputFormat.Option();
        var client = new ClientOptions();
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

    public static async Task RenewAsync(
        KvorumClient cluster, long lease, string format, bool isOnce, CancellationToken stop)
    {
        var renewed = Stopwatch.StartNew();
        var left = TimeSpan.Zero;
        while (true)
        {
            var asked = Stopwatch.StartNew();
            try
            {
                left = await cluster.RenewLeaseAsync(lease, cancellationToken: stop).ConfigureAwait(false)
                    ?? throw NotFound(lease);
            }
            catch (KvorumClientException e) when (e is not KvorumRefusedException && renewed.Elapsed < left)
            {
                Console.Error.WriteLine($"Renewal failed; retrying: {e.Message}");
                await Task.Delay(RetryPause, stop).ConfigureAwait(false);
                continue; // Retry, because the lease has not expired yet.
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

    private static CommandFailedException NotFound(long id) =>
        new(ExitCode.NotFound, $"Lease {LeaseText.Of(id)} was not found; it may have expired.");

    /// <summary>
    /// Finds the user who owns a lease by asking the cluster for its list of locks. etcd's lease API does not report a
    /// lease's owner.
    /// </summary>
    /// <returns>Null unless the lease belongs to a lock and the first endpoint responds promptly.</returns>
    private static async Task<string?> UserOfAsync(KvorumClient cluster, LeaseState lease, CancellationToken cancel)
    {
        var id = $"{lease.Id:x}";
        var keys = lease.Keys.Select(one => one.ToString());
        if (keys.FirstOrDefault(one => one.EndsWith($"/{id}", StringComparison.Ordinal)) is not { } key)
        {
            return null;
        }

        var request = RestRequest.Get($"/v1/locks?prefix={Uri.EscapeDataString(key)}");
        var attempt = await cluster.SendToAsync(cluster.Options.Endpoints[0], request, UserWaitMax, cancel)
            .ConfigureAwait(false);
        return attempt.Response is not { IsSuccess: true } response ? null
            : NodeResponse.Read<Listing<LockReport>>(response.Body).Items.SelectMany(one => one.Contenders)
                .FirstOrDefault(contender => contender.Lease == id)?.User;
    }

    private static void Print(string format, LeaseState lease, string? user)
    {
        switch (format)
        {
            case OutputFormat.Json:
                OutputFormat.PrintDocument(Console.Out, json =>
                {
                    json.WriteStartObject();
                    json.WriteString("lease", LeaseText.Of(lease.Id));
                    json.WriteNumber("ttl_seconds", Seconds(lease.Ttl));
                    json.WriteNumber("seconds_left", Seconds(lease.Left));
                    json.WriteArray("keys", lease.Keys.Select(key => new JsonObject().With("key", key)));
                    if (user is not null)
                    {
                        json.WriteString("user", user);
                    }

                    json.WriteEndObject();
                });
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
                if (user is not null)
                {
                    Console.WriteLine($"Granted to the user {ByteText.Shown(user)}. 'kvorum locks' shows its lock.");
                }

                break;
        }
    }

    private static long Seconds(TimeSpan time) => (long)time.TotalSeconds;
}

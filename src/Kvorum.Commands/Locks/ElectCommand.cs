using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Locks;

/// <summary>
/// 'kvorum elect NAME VALUE' campaigns in an election, and 'kvorum elect NAME --listen' prints its leaders.
/// </summary>
internal static class ElectCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "The election name; compatible with 'etcdctl elect'." };
        var value = new Argument<string?>("VALUE")
        {
            Description = "The value to publish as leader, such as an address.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var listen = new Option<bool>("--listen")
        {
            Description = "Print the leader and each change instead of campaigning.",
        };
        var locks = new LockOptions();
        var client = new ClientOptions();
        var command = new Command("elect", "Campaign in an election and lead until Ctrl-C.")
        {
            name, value, listen,
        };
        locks.AddTo(command);
        client.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            var proclaimed = parsed.GetValue(value);
            if (proclaimed is null != parsed.GetValue(listen))
            {
                throw new UsageException(
                    "elect: expected either a VALUE to proclaim or --listen. 'kvorum locks' lists the elections.");
            }

            var wanted = KeyCalls.Required(parsed.GetRequiredValue(name), "NAME");
            using var cluster = await client.OpenAllAsync(parsed, cancel).ConfigureAwait(false);
            var election = new LeaderElection(cluster, wanted, locks.Ttl(parsed))
            {
                OnWaiting = LockOptions.ReportWaiting,
            };
            var running = proclaimed is null
                ? EndlessRun.RunAsync(stop => ListenAsync(election, locks.Output(parsed), stop))
                : Interruption.RunAsync(stop => LeadAsync(election, proclaimed, locks.Output(parsed), stop));
            return await running.ConfigureAwait(false);
        });
        return command;
    }

    private static async Task<int> LeadAsync(
        LeaderElection election, string value, string format, CancellationToken stop)
    {
        try
        {
            var leadership = await election.CampaignAsync(value, stop).ConfigureAwait(false);
            await using (leadership.ConfigureAwait(false))
            {
                Console.WriteLine(LockOptions.Line(format, leadership.Key, leadership.Token, value));
                return await LockOptions.HoldAsync(leadership, stop).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailedException(ExitCode.Failed, "Interrupted before being elected.");
        }
    }

    private static async Task ListenAsync(LeaderElection election, string format, CancellationToken stop)
    {
        await foreach (var leader in election.ObserveAsync(stop).ConfigureAwait(false))
        {
            Console.WriteLine(leader is null
                ? Nobody(format)
                : LockOptions.Line(format, leader.Key, leader.CreateRevision, leader.Text));
        }
    }

    private static string Nobody(string format) => format switch
    {
        OutputFormat.Json => "null",
        OutputFormat.Simple => "",
        _ => "Nobody leads.",
    };
}

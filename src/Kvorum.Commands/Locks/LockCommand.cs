using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Locks;

/// <summary>'kvorum lock NAME [-- COMMAND …]': holds a distributed lock until Ctrl-C or while a command runs.</summary>
internal static class LockCommand
{
    /// <summary>The maximum for --wait, one day. Without the option there is no limit.</summary>
    private const long WaitMillisecondsMax = 86_400_000;

    public static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "The lock name; compatible with 'etcdctl lock'." };
        var run = new Argument<string[]>("COMMAND")
        {
            Description = "The command to run under the lock, after '--'. Without one, the lock is held until Ctrl-C.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var wait = new Option<string?>("--wait")
        {
            Description = "Exit with 1 if the lock is not acquired in this time; 0 does not wait. [default: no limit]",
            HelpName = "TIME",
        };
        var locks = new LockOptions();
        var client = new ClientOptions();
        var command = new Command("lock", "Hold a lock until Ctrl-C or while a command runs.") { name, run, wait };
        locks.AddTo(command);
        client.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            var waitLimit = parsed.GetValue(wait) is { } text
                ? OptionText.Duration("--wait", text, 0, WaitMillisecondsMax)
                : Timeout.InfiniteTimeSpan;
            var wanted = KeyCalls.Required(parsed.GetRequiredValue(name), "NAME");
            var program = parsed.GetValue(run) ?? [];
            var lists = LockVerbs.Lists(parsed, wanted, program, Console.Error);
            using var cluster = await client.OpenAllAsync(parsed, cancel).ConfigureAwait(false);
            if (lists)
            {
                return await ListingCommands.LocksAsync(cluster, new(""), locks.Output(parsed), cancel)
                    .ConfigureAwait(false);
            }

            var asked = new DistributedLock(cluster, wanted, locks.Ttl(parsed))
            {
                OnWaiting = LockOptions.ReportWaiting,
            };
            return await RunAsync(asked, waitLimit, program, locks.Output(parsed)).ConfigureAwait(false);
        });
        return command;
    }

    private static async Task<int> RunAsync(DistributedLock asked, TimeSpan waitLimit, string[] program, string format)
    {
        HeldLock? held = null;
        try
        {
            var code = await Interruption.RunAsync(async stop =>
            {
                held = await AcquireAsync(asked, waitLimit, stop).ConfigureAwait(false);
                if (program.Length > 0)
                {
                    return ExitCode.Done;
                }

                Console.WriteLine(LockOptions.Line(format, held.Key, held.Token, value: null));
                return await LockOptions.HoldAsync(held, stop).ConfigureAwait(false);
            }).ConfigureAwait(false);
            return held is not null && program.Length > 0
                ? await LockedCommand.RunAsync(program, held).ConfigureAwait(false)
                : code;
        }
        finally
        {
            if (held is not null)
            {
                await held.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private static async Task<HeldLock> AcquireAsync(DistributedLock asked, TimeSpan waitLimit, CancellationToken stop)
    {
        try
        {
            return await asked.TryAcquireAsync(waitLimit, stop).ConfigureAwait(false)
                ?? throw new CommandFailedException(ExitCode.Failed, "Timed out waiting for the lock.");
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailedException(ExitCode.Failed, "Interrupted before the lock was acquired.");
        }
    }
}

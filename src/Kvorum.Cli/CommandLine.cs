using System.CommandLine;
using System.CommandLine.Help;
using Kvorum.Cli.Completion;
using Kvorum.Client;
using Kvorum.Commands;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Auth;
using Kvorum.Commands.Backup;
using Kvorum.Commands.Doctor;
using Kvorum.Commands.Keys;
using Kvorum.Commands.Kubernetes;
using Kvorum.Commands.Lab;
using Kvorum.Commands.Load;
using Kvorum.Commands.Locks;
using Kvorum.Commands.Members;
using Kvorum.Commands.Migrate;
using Kvorum.Commands.Quotas;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Shell;
using Kvorum.Commands.Transactions;
using Kvorum.Commands.Undo;
using Kvorum.Commands.Up;
using Kvorum.Harness.Bench;
using Kvorum.Harness.Report;
using Kvorum.Harness.Sim;
using Kvorum.Harness.Verify;
using Kvorum.Server.Input;

namespace Kvorum.Cli;

/// <summary>
/// Builds the command tree, runs the chosen command, and maps its exceptions to messages and exit codes.
/// </summary>
internal static class CommandLine
{
    public static RootCommand Root() => new("Kvorum: a distributed, linearizable key-value store on Raft.")
    {
        UpCommand.Create(),
        ServeCommand.Create(),
        ConfigCommand.Create(),
        RestoreRun.Import(),
        MigrateCommand.Create(),
        Also(PutCommand.Create(), "set", "insert"),
        GetCommand.Create(),
        LsCommand.Create(),
        AppendCommand.Create(),
        Also(DelCommand.Create(), "delete"),
        WatchCommand.Create(),
        HistoryCommand.Create(),
        TxnCommand.Create(),
        LeaseCommand.Create(),
        CompactCommand.Create(),
        ShellCommand.Create(),
        StatusCommand.Create(),
        HealthCommand.Create(),
        CheckCommand.Create(),
        DoctorCommand.Create(),
        AlarmCommand.Create(),
        MemberCommand.Create(),
        LeaderCommand.Create(),
        AuthCommand.Create(),
        UserCommand.Create(),
        RoleCommand.Create(),
        QuotaCommand.Create(),
        UsageCommand.Create(),
        UpgradeCommand.Create(),
        LabCommand.Create(LabReportCommand.Create()),
        LockCommand.Create(),
        ElectCommand.Create(),
        ListingCommands.Locks(),
        ListingCommands.Queues(),
        DeadLettersCommand.Create(),
        SnapshotCommand.Create(),
        BackupCommand.Create(),
        UndoCommand.Create(),
        LoadCommand.Create(),
        EngineCommand.Create(),
        RolloutCommand.Create(),
        BenchCommand.Create(),
        SimCommand.Create(),
        VerifyCommand.Create(),
        CompletionCommand.Create(),
        HelpCommand(),
        VersionCommand(),
    };

    public static async Task<int> RunAsync(string[] args)
    {
        var isNamedEtcd = EtcdCommandLine.IsProgramNamedEtcd();
        if (isNamedEtcd && args is ["--version" or "-version"])
        {
            Console.WriteLine(EtcdCommandLine.Version);
            return ExitCode.Done;
        }

        if (args is ["gateway" or "grpc-proxy", ..])
        {
            Report($"Kvorum has no '{args[0]}'. Give clients all endpoints, use a TCP load balancer, or run etcd's.");
            return ExitCode.Usage;
        }

        var root = Root();
        var typed = args;
        if (isNamedEtcd || !CommandPath.FollowsFlags(root, args))
        {
            args = EtcdCommandLine.Translate(args, isNamedEtcd, Environment.GetEnvironmentVariable);
        }

        var isJson = JsonFailure.IsWanted(args, Environment.GetEnvironmentVariable);
        Action<string> report = isJson ? message => JsonFailure.Write(message, []) : Report;
        UseHelpPage(root);

        // Turn off System.CommandLine's signal handling, because it limits the time for a graceful shutdown. Commands
        // such as 'serve' and 'up' handle signals themselves.
        var invocation = new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };
        try
        {
            var parsed = CommandParser.Parse(root, args, typed, Report);
            return await parsed.InvokeAsync(invocation).ConfigureAwait(false);
        }
        catch (UsageException e)
        {
            report(e.Message);
            return ExitCode.Usage;
        }
        catch (CommandFailedException e)
        {
            report(e.Message + ErrorText.AdviceFor(e.Causes));
            return e.Code;
        }
        catch (KvorumClientException e)
        {
            var unavailable = e is KvorumUnavailableException ? "Unavailable. " : "";
            report(unavailable + ErrorText.Of(e));
            return ExitCode.Of(e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var hint = e is FileNotFoundException && !Directory.Exists(".") ? " The working directory is gone." : "";
            report($"I/O error: {e.Message}{hint}");
            return ExitCode.Failed;
        }
        catch (Exception e) when (e.GetBaseException() is OutOfMemoryException)
        {
            // The runtime also throws this when it cannot start a thread.
            report("kvorum: out of memory or threads (OutOfMemoryException). Check the limits on memory, address space "
                + "(ulimit -v, LimitAS) and threads (ulimit -u, TasksMax, --pids-limit).");
            return ExitCode.Broken;
        }
#pragma warning disable CA1031 // Top-level handler: any exception here is a bug, which has its own exit code.
        catch (Exception e)
#pragma warning restore CA1031
        {
            report($"kvorum: internal error, please report it: {e}");
            return ExitCode.Broken;
        }
    }

    /// <summary>Adds the aliases that a command also has in 'kvorum shell'.</summary>
    private static Command Also(Command command, params string[] aliases)
    {
        Array.ForEach(aliases, command.Aliases.Add);
        return command;
    }

    private static Command HelpCommand()
    {
        var names = new Argument<string[]>("COMMAND") { Description = "A command, such as 'put' or 'lease grant'." };
        var command = new Command("help", "Show the commands, or the options and examples of one.") { names };
        command.SetAction(parsed =>
        {
            var root = parsed.RootCommandResult.Command;
            var words = parsed.GetValue(names) ?? [];
            _ = words.Index().Aggregate(root, (parent, word) => parent.Child(word.Item)
                ?? throw new UsageException(CommandSuggestion.Unknown(parent, words[word.Index..])));
            return root.Parse([.. words, "--help"]).Invoke();
        });
        return command;
    }

    private static Command VersionCommand()
    {
        var command = new Command("version", "Print the version of this program.");
        command.SetAction(parsed => parsed.RootCommandResult.Command.Parse(["--version"]).Invoke());
        return command;
    }

    /// <summary>
    /// Prints an error message with invisible characters escaped. The message may quote the user's input, and an
    /// invisible character in that input is often the cause of the error.
    /// </summary>
    private static void Report(string message)
    {
        foreach (var line in message.Split(Environment.NewLine))
        {
            Console.Error.WriteLine(UserInputText.Escape(line));
        }
    }

    private static void UseHelpPage(RootCommand root)
    {
        var help = root.Options.OfType<HelpOption>().Single();
        help.Action = new HelpPage();
        help.Aliases.Remove("/h"); // Remove the help aliases /h, /? and -?, because each could be a key.
        help.Aliases.Remove("/?");
        help.Aliases.Remove("-?");
    }
}

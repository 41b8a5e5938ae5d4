using System.CommandLine;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Shell;

/// <summary>'kvorum shell': runs commands interactively or from a pipe.</summary>
internal static class ShellCommand
{
    public static Command Create()
    {
        var noHistory = new Option<bool>("--no-history")
        {
            Description = "Do not read or write the history file (~/.local/state/kvorum/history).",
        };
        var client = new ClientOptions();
        var command = new Command(
            "shell",
                "Run commands interactively or from a pipe, where the first failure sets the exit code.") { noHistory };
        client.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            using var cluster = new ShellCluster(client, parsed);
            var locks = new ShellLocks(cluster);
            await using var releasesLocks = locks.ConfigureAwait(false);
            var run = new ShellRun(cluster, locks, parsed.RootCommandResult.Command);
            if (!ShellRun.HasTerminal)
            {
                var encoding = OperatingSystem.IsWindows() ? WindowsConsole.Utf8 : Console.InputEncoding;
                using var script = new ScriptReader(Console.OpenStandardInput(), encoding);
                return await run.RunAllAsync(script, cancel).ConfigureAwait(false);
            }

            var history = History.Open(parsed.GetValue(noHistory) ? null : History.DefaultPath());
            return await run.RunInteractiveAsync(history, cancel).ConfigureAwait(false);
        });
        return command;
    }
}

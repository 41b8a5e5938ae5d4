using System.CommandLine;
using Kvorum.Cli.Client;
using Kvorum.Cli.Shell;

namespace Kvorum.Cli.Commands;

/// <summary>'kvorum shell': commands typed one after another.</summary>
internal static class ShellCommand
{
    public static Command Create()
    {
        var noHistory = new Option<bool>("--no-history")
        {
            Description = "Neither read nor write the file of earlier lines (~/.local/state/kvorum/history).",
        };
        var client = new ClientOptions();
        var command = new Command(
            "shell", "Type commands one after another. Lines from a pipe are run as a script; the code is that of the "
                + "first one that failed.") { noHistory };
        client.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            using var cluster = new ShellCluster(client, parsed);
            var run = new ShellRun(cluster);
            if (!ShellRun.HasTerminal)
            {
                using var script = new ScriptReader(Console.OpenStandardInput(), Console.InputEncoding);
                return await run.RunAllAsync(script, cancel).ConfigureAwait(false);
            }

            var history = History.Open(parsed.GetValue(noHistory) ? null : History.UsualPath());
            return await run.TalkAsync(history, cancel).ConfigureAwait(false);
        });
        return command;
    }
}

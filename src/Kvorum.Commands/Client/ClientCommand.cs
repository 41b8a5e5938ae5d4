using System.CommandLine;
using Kvorum.Client;

namespace Kvorum.Commands.Client;

internal static class ClientCommand
{
    /// <summary>Adds --output and the connection options, and runs the action with a client built from them.</summary>
    public static Command WithClient(
        this Command command, Func<ParseResult, KvorumClient, CancellationToken, Task<int>> action)
    {
        var options = new ClientOptions();
        command.Add(OutputFormat.Option());
        options.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            using var client = options.Open(parsed);
            return await action(parsed, client, cancel).ConfigureAwait(false);
        });
        return command;
    }
}

using System.CommandLine;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum compact REVISION': discards the history before a revision.</summary>
internal static class CompactCommand
{
    public static Command Create()
    {
        var revision = Numbers.Argument("REVISION", 1, long.MaxValue);
        revision.Description = "The oldest revision to keep; 'kvorum put --output json' prints the current one.";
        var command = new Command(
            "compact", "Discard history before a revision. Current values are kept.") { revision };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var oldest = parsed.GetRequiredValue(revision);
            await cluster.CompactAsync(oldest, cancellationToken: cancel).ConfigureAwait(false);
            OutputFormat.PrintDone(
                parsed.Format(), "OK", new() { ["compacted_revision"] = oldest });
            return ExitCode.Done;
        });
    }
}

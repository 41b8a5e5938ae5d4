using System.CommandLine;
using Kvorum.Cli.Client;

namespace Kvorum.Cli.Commands;

/// <summary>'kvorum compact REVISION': forgets how the store was before.</summary>
internal static class CompactCommand
{
    public static Command Create()
    {
        var revision = Numbers.Argument("REVISION", 1, long.MaxValue);
        revision.Description = "The oldest revision that stays readable; 'kvorum put --output json' tells the newest.";
        var command = new Command(
            "compact", "Forget old versions of keys, up to a revision. What is there now stays.") { revision };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var oldest = parsed.GetRequiredValue(revision);
            await cluster.CompactAsync(oldest, cancel: cancel).ConfigureAwait(false);
            OutputFormat.PrintDone(
                parsed.Format(), "OK", new() { ["compacted_revision"] = oldest });
            return ExitCode.Done;
        });
    }
}

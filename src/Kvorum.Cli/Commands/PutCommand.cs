using System.CommandLine;
using Kvorum.Cli.Client;
using Kvorum.Cli.Keys;
using Kvorum.Client;

namespace Kvorum.Cli.Commands;

/// <summary>'kvorum put KEY VALUE': writes the bytes of a value.</summary>
internal static class PutCommand
{
    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key." };
        var value = new Argument<string>("VALUE") { Description = "The value; '-' reads it from stdin, byte for byte." };
        var lease = new Option<string?>("--lease")
        {
            Description = "Attach the key to this lease.",
            HelpName = "ID",
        };
        var command = new Command("put", "Write a key. Prints OK when a majority has it on disk.")
        {
            key, value, lease,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var name = KeyCalls.Required(parsed.GetRequiredValue(key));
            var leaseId = parsed.GetValue(lease) is { } id ? LeaseText.Parse("--lease", id) : 0;
            var bytes = await ValueInput.ReadAsync(parsed.GetRequiredValue(value), cancel).ConfigureAwait(false);
            var revision = await cluster.PutAsync(name, bytes, new PutOptions { LeaseId = leaseId }, cancel)
                .ConfigureAwait(false);
            OutputFormat.PrintDone(
                parsed.Format(), "OK", new() { ["revision"] = revision });
            return ExitCode.Done;
        });
    }
}

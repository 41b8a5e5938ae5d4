using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Keys;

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
        var ttl = new Option<string?>("--ttl")
        {
            Description = "Delete the key after this time, such as 30s or 2h; a bare number is seconds.",
            HelpName = "TIME",
        };
        var command = new Command("put", "Write a key. Prints OK when a majority has it on disk.")
        {
            key, value, lease, ttl,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var name = KeyCalls.Required(parsed.GetRequiredValue(key));
            var leaseId = parsed.GetValue(lease) is { } id ? LeaseText.Parse("--lease", id) : 0;
            var lifetime = parsed.GetValue(ttl) is { } time ? TtlOf(time, leaseId) : (TimeSpan?)null;
            var options = new PutOptions { LeaseId = leaseId, Ttl = lifetime };
            var bytes = await ValueInput.ReadAsync(parsed.GetRequiredValue(value), cancel).ConfigureAwait(false);
            var revision = await cluster.PutAsync(name, bytes, options, cancel).ConfigureAwait(false);
            OutputFormat.PrintDone(
                parsed.Format(), "OK", new() { ["revision"] = revision });
            return ExitCode.Done;
        });
    }

    private static TimeSpan TtlOf(string text, long leaseId) => leaseId != 0
        ? throw new UsageException("put: expected --lease or --ttl, found both.")
        : TimeSpan.FromSeconds(
            OptionText.Read("--ttl", text, _ => Amount.Seconds(text, 1, Kv.LeaseGrant.TtlSecondsMax)));
}

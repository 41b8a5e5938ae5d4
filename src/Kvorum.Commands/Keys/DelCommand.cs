using System.CommandLine;
using System.Globalization;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum del KEY': deletes a key, or all keys with a prefix.</summary>
internal static class DelCommand
{
    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key, or the prefix with --prefix." };
        var prefix = new Option<bool>("--prefix")
        {
            Description = "Delete all keys with this prefix and print the count.",
        };
        var command = new Command("del", "Delete a key. Exits with 3 if it does not exist.") { key, prefix };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var isPrefix = parsed.GetValue(prefix);
            var range = KeyCalls.RangeOf(parsed.GetRequiredValue(key), isPrefix);

            // Use a transaction, whose response has both the revision and the number of deleted keys.
            var done = await cluster.CommitAsync(new Transaction().Then(Step.Delete(range)), cancellationToken: cancel)
                .ConfigureAwait(false);
            var deleted = done.Steps[0].DeletedCount;
            if (deleted == 0)
            {
                throw KeyCalls.NotFound(
                    isPrefix ? null : KeyCalls.PrefixHint("kvorum del", parsed.GetRequiredValue(key)));
            }

            OutputFormat.PrintDone(
                parsed.Format(),
                isPrefix ? deleted.ToString(CultureInfo.InvariantCulture) : "OK",
                new() { ["revision"] = done.Revision, ["deleted"] = deleted });
            return ExitCode.Done;
        });
    }
}

using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum ls [PREFIX]': short for 'get PREFIX --prefix --keys-only'.</summary>
internal static class LsCommand
{
    public static Command Create()
    {
        var prefix = new Argument<string?>("PREFIX")
        {
            Description = "List only the keys with this prefix.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var limit = Numbers.Option("--limit", 1, long.MaxValue);
        limit.Description = "Maximum number of keys. [default: all; 1000 in a table]";
        limit.HelpName = "N";
        var command = new Command("ls", "List keys without their values.") { prefix, limit };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var options = new ListOptions { Limit = parsed.GetValue(limit), IsKeysOnly = true };
            await new KeyList(cluster, KeyCalls.RangeOf(parsed.GetValue(prefix) ?? "", isPrefix: true), options)
                .PrintAsync(parsed.Format(), cancel).ConfigureAwait(false);
            return ExitCode.Done;
        });
    }
}

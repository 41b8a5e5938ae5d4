using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Keys;

/// <summary>'kvorum get KEY': writes a value to stdout byte for byte, or lists the keys with a prefix.</summary>
internal static class GetCommand
{
    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key, or the prefix with --prefix." };
        var prefix = new Option<bool>("--prefix")
        {
            Description = "List all keys with this prefix at one revision; '' for all keys.",
        };
        var limit = Numbers.Option("--limit", 1, long.MaxValue);
        limit.Description = "With --prefix: maximum number of keys. [default: all; 1000 in a table]";
        limit.HelpName = "N";
        var keysOnly = new Option<bool>("--keys-only") { Description = "With --prefix: omit values." };
        var at = Numbers.Option("--at", 1, long.MaxValue);
        at.Description = "Read at this revision.";
        at.HelpName = "REVISION";
        var local = new Option<bool>("--local")
        {
            Description = "Read without a quorum; the result may be stale.",
        };
        var command = new Command("get", "Read a key. Reads are linearizable by default.")
        {
            key, prefix, limit, keysOnly, at, local,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var isPrefix = parsed.GetValue(prefix);
            var options = new ListOptions
            {
                AtRevision = parsed.GetValue(at),
                Consistency = parsed.GetValue(local) ? ReadConsistency.Local : ReadConsistency.Linearizable,
                Limit = parsed.GetValue(limit),
                IsKeysOnly = parsed.GetValue(keysOnly),
                FirstPageKeysMax = parsed.GetValue(keysOnly) ? null : KeyList.FirstPageKeysMax,
            };
            if (!isPrefix && (options.Limit is not null || options.IsKeysOnly))
            {
                throw new UsageException("--limit and --keys-only require --prefix.");
            }

            var range = KeyCalls.RangeOf(parsed.GetRequiredValue(key), isPrefix);
            var format = parsed.Format();
            if (isPrefix)
            {
                await new KeyList(cluster, range, options).PrintAsync(format, cancel).ConfigureAwait(false);
                return ExitCode.Done;
            }

            var item = await cluster.GetAsync(range.From, options, cancel).ConfigureAwait(false)
                ?? throw KeyCalls.NotFound(KeyCalls.PrefixHint("kvorum get", parsed.GetRequiredValue(key)));
            if (format == OutputFormat.Json)
            {
                Console.WriteLine(OutputFormat.Document(KeyJson.Of(item)));
            }
            else
            {
                await WriteAsync(item.Value.Memory, cancel).ConfigureAwait(false);
            }

            return ExitCode.Done;
        });
    }

    private static async Task WriteAsync(ReadOnlyMemory<byte> value, CancellationToken cancel)
    {
        using var output = Console.OpenStandardOutput();
        await output.WriteAsync(value, cancel).ConfigureAwait(false);

        // On a terminal, add a newline so that the prompt starts on its own line. Redirected output stays exact.
        if (!Console.IsOutputRedirected && (value.IsEmpty || value.Span[^1] != (byte)'\n'))
        {
            output.WriteByte((byte)'\n');
        }
    }
}

using System.CommandLine;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Spectre.Console;

namespace Kvorum.Commands.Locks;

/// <summary>
/// 'kvorum dead-letters': lists and requeues a queue's dead letters. It only reads and writes the queue's keys, so it
/// works with any server.
/// </summary>
internal static class DeadLettersCommand
{
    private const int TableCellsMax = 60;
    private const int LimitMax = 10_000;

    public static Command Create() =>
        new("dead-letters", "Show or requeue the items that a queue gave up.") { List(), Requeue() };

    private static Command List()
    {
        var name = Name();
        var limit = Numbers.Option("--limit", 1, LimitMax);
        limit.Description = "The most dead letters to show. [default: 100]";
        limit.HelpName = "COUNT";
        var command = new Command("list", "Show a queue's dead letters with their attempts, values and errors.")
        {
            name, limit,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var keys = new QueueKeys(parsed.GetRequiredValue(name));
            var shown = (int)(parsed.GetValue(limit) ?? 100);
            var letters = new List<KeyValue>();
            var options = new ListOptions { FirstPageKeysMax = shown + 1, SkipsCount = true };
            var pages = cluster.PagesAsync(ItemKeys.RangeOf(keys.Dead), options, cancel);
            await foreach (var page in pages.ConfigureAwait(false))
            {
                letters.AddRange(page.Items.Where(item => keys.IsLetter(item.Key)).Take(shown + 1 - letters.Count));
                if (letters.Count > shown)
                {
                    break;
                }
            }

            var errors = await new LetterErrors(cluster, keys).ReadAsync(letters, cancel).ConfigureAwait(false);
            Print(parsed.Format(), keys, letters.Take(shown), errors, hasMore: letters.Count > shown);
            if (letters.Count == 0)
            {
                await WarnIfUnknownAsync(cluster, parsed.GetRequiredValue(name), cancel).ConfigureAwait(false);
            }
            else if (letters.Count > shown)
            {
                var remedy = shown < LimitMax ? "Raise --limit." : "'kvorum ls' lists all keys under NAME/dead/.";
                Console.Error.WriteLine($"Incomplete: the queue has more dead letters. {remedy}");
            }

            return ExitCode.Done;
        });
    }

    private static Command Requeue()
    {
        var name = Name();
        var ids = new Argument<string[]>("ID")
        {
            Description = "Dead letters, as 'kvorum dead-letters list' shows them.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var all = new Option<bool>("--all") { Description = "Requeue all that the queue has now." };
        var command = new Command("requeue", "Move dead letters to the end of their queue, with new attempts.")
        {
            name, ids, all,
        };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var keys = new QueueKeys(parsed.GetRequiredValue(name));
            var named = parsed.GetValue(ids) ?? [];
            if (parsed.GetValue(all) == named.Length > 0)
            {
                throw new CommandFailedException(ExitCode.Usage, "Expected either IDs of dead letters or --all.");
            }

            var letters = named.Length == 0
                ? AllAsync(cluster, keys, cancel)
                : (await FindAsync(cluster, keys, named, cancel).ConfigureAwait(false)).ToAsyncEnumerable();
            var (requeued, gone) = await RequeueAsync(cluster, keys, letters, cancel).ConfigureAwait(false);
            OutputFormat.PrintDone(
                parsed.Format(),
                $"Dead letters requeued: {requeued}" + (gone == 0 ? "" : $"; already requeued or deleted: {gone}"),
                new() { ["requeued"] = requeued, ["gone"] = gone });
            if (requeued + gone == 0)
            {
                await WarnIfUnknownAsync(cluster, parsed.GetRequiredValue(name), cancel).ConfigureAwait(false);
            }

            return ExitCode.Done;
        });
    }

    private static Argument<string> Name() => new("NAME") { Description = "The queue, as 'kvorum queues' shows it." };

    /// <summary>
    /// Prints a warning if the queue has no items. It is only a warning, because an empty queue cannot be distinguished
    /// from a queue that does not exist.
    /// </summary>
    private static async Task WarnIfUnknownAsync(KvorumClient cluster, string name, CancellationToken cancel)
    {
        try
        {
            if (await QueueKeys.CountAsync(cluster, new QueueKeys(name).Items, cancel).ConfigureAwait(false) == 0)
            {
                Console.Error.WriteLine(
                    $"The queue {UserInputText.Quote(name)} is empty or does not exist. 'kvorum queues' lists the "
                    + "others.");
            }
        }
        catch (KvorumRefusedException e) when (e.IsAccessError)
        {
            // Skip the warning, because the user may have permission to read only the dead letters.
        }
    }

    /// <summary>
    /// Yields the keys of the dead letters that exist at the start, and skips those created later. Each page is read at
    /// the latest revision, because the first page's revision may be compacted during a long requeue.
    /// </summary>
    private static async IAsyncEnumerable<Bytes> AllAsync(
        KvorumClient cluster, QueueKeys keys, [EnumeratorCancellation] CancellationToken cancel)
    {
        var range = ItemKeys.RangeOf(keys.Dead);
        var options = new ListOptions { Limit = 1_000, IsKeysOnly = true, SkipsCount = true };
        while (true)
        {
            var page = await cluster.ListAsync(range, options, cancel).ConfigureAwait(false);
            foreach (var letter in page.Items.Where(item => keys.IsLetter(item.Key)))
            {
                yield return letter.Key;
            }

            if (!page.HasMore)
            {
                yield break;
            }

            options = options with { CreateRevisionMax = options.CreateRevisionMax ?? page.Revision };
            range = range with { From = QueueKeys.After(page.Items[^1].Key) };
        }
    }

    private static async Task<Bytes[]> FindAsync(
        KvorumClient cluster, QueueKeys keys, string[] ids, CancellationToken cancel)
    {
        foreach (var id in ids)
        {
            var key = QueueKeys.Join(keys.Dead, id);
            if (!keys.IsLetter(key)
                || await cluster.CountAsync(KeyRange.Of(key), options: null, cancel).ConfigureAwait(false) == 0)
            {
                throw new CommandFailedException(
                    ExitCode.NotFound,
                    $"The queue has no dead letter {UserInputText.Quote(id)}. Nothing was requeued.");
            }
        }

        return [.. ids.Distinct().Select(id => QueueKeys.Join(keys.Dead, id))];
    }

    private static async Task<(long Requeued, long Gone)> RequeueAsync(
        KvorumClient cluster, QueueKeys keys, IAsyncEnumerable<Bytes> letters, CancellationToken cancel)
    {
        var writer = new QueueWriter(cluster, keys);
        var errors = new LetterErrors(cluster, keys);
        var hasErrors = await errors.AnyAsync(cancel).ConfigureAwait(false);
        var requeued = 0L;
        var gone = 0L;
        try
        {
            await foreach (var key in letters.ConfigureAwait(false))
            {
                var isRequeued = await cluster.GetAsync(key, options: null, cancel).ConfigureAwait(false) is { } letter
                    && await writer.RequeueAsync(letter, cancel).ConfigureAwait(false);
                if (isRequeued)
                {
                    requeued++;
                }
                else
                {
                    gone++;
                }

                if (isRequeued && hasErrors)
                {
                    await errors.RemoveAsync(key, cancel).ConfigureAwait(false);
                }
            }
        }
        catch (KvorumClientException) when (requeued > 0)
        {
            Console.Error.WriteLine($"Dead letters requeued before this error: {requeued}");
            throw;
        }

        return (requeued, gone);
    }

    private static void Print(
        string format, QueueKeys keys, IEnumerable<KeyValue> stored, Dictionary<Bytes, string> errors, bool hasMore)
    {
        var letters = stored.Select(item => (
            Id: ByteText.Shown(item.Key.Span[keys.Dead.Length..].ToArray()),
            Attempts: QueueId.DeadAttemptsOf(item.Key.Span), item.Value,
            Error: errors.GetValueOrDefault(item.Key))).ToList();
        if (format == OutputFormat.Json)
        {
            var items = letters.Select(JsonNode? (letter) =>
            {
                var value = EncodedBytes.Of(letter.Value.Span);
                return new JsonObject
                {
                    ["id"] = letter.Id,
                    ["attempts"] = letter.Attempts,
                    ["value"] = value.Text,
                    ["encoding"] = value.Encoding,
                    ["error"] = letter.Error,
                };
            });
            Console.WriteLine(
                OutputFormat.Document(new JsonObject { ["items"] = items.ToJson(), ["more"] = hasMore }));
        }
        else if (format == OutputFormat.Simple)
        {
            letters.ForEach(one => Console.WriteLine($"{one.Id}, {one.Attempts}, {Shown(one.Value)}"));
        }
        else if (letters.Count == 0)
        {
            Console.WriteLine("No dead letters.");
        }
        else
        {
            var table = Terminal.Table("ID", "ATTEMPTS", "VALUE");
            letters.ForEach(one => table.AddRow(
                ((string[])[one.Id, $"{one.Attempts}", ShownText.Fit(Shown(one.Value), TableCellsMax)])
                    .Select(cell => new Text(cell is [_, ..] ? cell : "-"))));
            Terminal.Output().Write(table);
        }

        // An error is too long for a column. Scripts read the simple format, so there the errors go to stderr.
        var notes = format == OutputFormat.Simple ? Console.Error : Console.Out;
        foreach (var one in letters.Where(one => one.Error is not null && format != OutputFormat.Json))
        {
            notes.WriteLine($"Last error of {one.Id}: {Shown($"{one.Error}")}");
        }

        static string Shown(Bytes value) => ByteText.Shown(value.ToArray());
    }
}

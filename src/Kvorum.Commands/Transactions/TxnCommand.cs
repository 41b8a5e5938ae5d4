using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Input;
using Spectre.Console;

namespace Kvorum.Commands.Transactions;

/// <summary>'kvorum txn': reads a transaction from stdin and runs it.</summary>
internal static class TxnCommand
{
    public static Command Create()
    {
        var command = new Command(
            "txn",
            "Run a transaction from stdin, in etcdctl's format or JSON. Exits with 0 whichever branch runs.");
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            if (!Console.IsInputRedirected)
            {
                Console.Error.WriteLine(
                    """
                    Enter conditions such as mod("key") = "0", success operations such as put key value, and failure
                    operations. Separate the three parts with blank lines, and finish with Ctrl-D.
                    """);
            }

            var (plan, transaction) = Prepare(await ValueInput.ReadAsync("-", cancel).ConfigureAwait(false));
            var result = await cluster.CommitAsync(transaction, cancellationToken: cancel).ConfigureAwait(false);
            Print(parsed.Format(), result, result.Succeeded ? plan.Then : plan.Else);
            return ExitCode.Done;
        });
    }

    /// <summary>No count of operations is refused here, because etcd's --max-txn-ops has no upper bound.</summary>
    private static (TxnPlan Plan, Transaction Transaction) Prepare(byte[] input)
    {
        try
        {
            var plan = Read(input);
            return (plan, plan.ToTransaction());
        }
        catch (OutOfMemoryException)
        {
            throw new UsageException(
                "stdin: the transaction has too many operations for this process's memory limit, and was not sent. "
                + $"Split it: a Kvorum node accepts at most {Kv.CommandLimits.Ceiling.TxnOperations} in a branch.");
        }
    }

    /// <summary>
    /// Parses a transaction: as JSON if it starts with a brace or a comment, otherwise in etcdctl's format.
    /// </summary>
    public static TxnPlan Read(byte[] input)
    {
        // Parse JSON in place if possible, because decoding and encoding it again takes four times its memory.
        var plan = input.AsSpan().TrimStart(" \t\r\n"u8) is [(byte)'{', not 0, ..] && Utf8.IsValid(input)
            ? TxnJson.Read(input)
            : Decode(input);
        return plan.Then.Count + plan.Else.Count > 0
            ? plan
            : throw Wrong("expected at least one operation after the conditions and a blank line, found none.");

        static TxnPlan Decode(byte[] input)
        {
            string text;
            try
            {
                text = SavedText.Decode(input);
            }
            catch (FormatException e)
            {
                throw Wrong($@"{e.Message}; save it as UTF-8, and write other bytes as ""\xff"".");
            }

            return text.AsSpan().TrimStart() is ['{' or '/', ..]
                ? TxnJson.Read(Encoding.UTF8.GetBytes(text))
                : TxnText.Read(text);
        }

        static UsageException Wrong(string problem) => new($"stdin: {problem}") { Problem = problem };
    }

    public static void Print(string format, TransactionResult result, IReadOnlyList<TxnStep> steps)
    {
        var done = steps.Zip(result.Steps).ToArray();
        var verdict = result.Succeeded ? "SUCCESS" : "FAILURE";
        switch (format)
        {
            case OutputFormat.Json:
                OutputFormat.PrintDocument(Console.Out, json => Write(json, result, done));
                break;
            case OutputFormat.Simple:
                Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{verdict}, {result.Revision}"));
                foreach (var (step, response) in done)
                {
                    foreach (var cells in CellsOf(step, response, ByteText.Shown))
                    {
                        Console.WriteLine(string.Join(", ", cells));
                    }
                }

                break;
            default:
                Console.WriteLine(verdict);
                var table = Terminal.Table("STEP", "KEY", "RESULT");
                foreach (var (step, response) in done)
                {
                    foreach (var cells in CellsOf(step, response, ByteText.Short))
                    {
                        table.AddRow(cells.Select(cell => new Text(cell)));
                    }
                }

                Terminal.Output().Write(table);
                break;
        }
    }

    private static IEnumerable<string[]> CellsOf(TxnStep step, StepResult response, Func<Bytes, string> shown) =>
        step.Kind switch
        {
            TxnStepKind.Put => [[step.Name, shown(step.Key), "OK"]],
            TxnStepKind.Delete =>
                [[step.Name, shown(step.Key), response.DeletedCount.ToString(CultureInfo.InvariantCulture)]],
            _ when response.Items.Count == 0 => [[step.Name, shown(step.Key), "-"]],
            _ => response.Items.Select(item => (string[])[step.Name, shown(item.Key), shown(item.Value)]),
        };

    private static void Write(Utf8JsonWriter json, TransactionResult result, (TxnStep, StepResult)[] done)
    {
        json.WriteStartObject();
        json.WriteBoolean("succeeded", result.Succeeded);
        json.WriteNumber("revision", result.Revision);
        json.WriteStartArray("results");
        foreach (var (step, response) in done)
        {
            json.WriteStartObject();
            json.WriteStartObject(step.Name);
            if (step.Kind is TxnStepKind.Delete)
            {
                json.WriteNumber("deleted", response.DeletedCount);
            }
            else if (step.Kind is TxnStepKind.Get)
            {
                json.WriteArray("items", response.Items.Select(item => KeyJson.Of(item, step.IsKeysOnly)));
            }

            json.WriteEndObject();
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
    }
}

using System.CommandLine;
using System.Globalization;
using System.Text;
using Kvorum.Cli.Client;
using Kvorum.Cli.Keys;
using Kvorum.Cli.Transactions;
using Kvorum.Client;
using Kvorum.Server;
using Spectre.Console;

namespace Kvorum.Cli.Commands;

/// <summary>'kvorum txn': reads a transaction from stdin and runs it.</summary>
internal static class TxnCommand
{
    public static Command Create()
    {
        var output = OutputFormat.Option();
        var client = new ClientOptions();
        var command = new Command(
            "txn",
            "Run a transaction from stdin: conditions, steps if all hold, other steps if not; each part ends with a "
                + "blank line. Or the same as JSON. Exit code 0 whichever steps were taken.") { output };
        client.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            if (!Console.IsInputRedirected)
            {
                await Console.Error.WriteLineAsync(
                    """
                    Conditions such as mod("key") = "0", then a blank line; steps such as put key value, then a blank
                    line; other steps for when a condition fails. Ctrl-D ends it.
                    """).ConfigureAwait(false);
            }

            var plan = Read(await ValueInput.ReadAsync("-", cancel).ConfigureAwait(false));
            using var cluster = client.Open(parsed);
            var result = await cluster.CommitAsync(plan.ToTransaction(), cancel: cancel).ConfigureAwait(false);
            Print(parsed.GetRequiredValue(output), result, result.Succeeded ? plan.Then : plan.Else);
            return ExitCode.Done;
        });
        return command;
    }

    /// <summary>A brace or a comment at the beginning makes it JSON: no condition and no step begins so.</summary>
    private static TxnPlan Read(byte[] input)
    {
        string text;
        try
        {
            text = SavedText.Decode(input);
        }
        catch (FormatException e)
        {
            throw new UsageException($@"stdin: {e.Message}; save it as UTF-8, and write other bytes as ""\xff"".");
        }

        var plan = text.TrimStart() is ['{' or '/', ..]
            ? TxnJson.Read(Encoding.UTF8.GetBytes(text))
            : TxnText.Read(text);
        return plan.Then.Count + plan.Else.Count > 0
            ? plan
            : throw new UsageException(
                "stdin: expected at least one step behind the conditions and a blank line, found none.");
    }

    private static void Print(string format, TransactionResult result, IReadOnlyList<TxnStep> steps)
    {
        var done = steps.Zip(result.Steps).ToArray();
        var verdict = result.Succeeded ? "SUCCESS" : "FAILURE";
        switch (format)
        {
            case OutputFormat.Json:
                Console.WriteLine(Json(result, done));
                break;
            case OutputFormat.Simple:
                Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{verdict}, {result.Revision}"));
                foreach (var (step, answer) in done)
                {
                    foreach (var cells in CellsOf(step, answer, ByteText.Shown))
                    {
                        Console.WriteLine(string.Join(", ", cells));
                    }
                }

                break;
            default:
                Console.WriteLine(verdict);
                var table = Terminal.Table("STEP", "KEY", "RESULT");
                foreach (var (step, answer) in done)
                {
                    foreach (var cells in CellsOf(step, answer, ByteText.Short))
                    {
                        table.AddRow(cells.Select(cell => new Text(cell)));
                    }
                }

                Terminal.Output().Write(table);
                break;
        }
    }

    private static IEnumerable<string[]> CellsOf(TxnStep step, StepResult answer, Func<Bytes, string> shown) =>
        step.Kind switch
        {
            TxnStepKind.Put => [[step.Name, shown(step.Key), "OK"]],
            TxnStepKind.Delete =>
                [[step.Name, shown(step.Key), answer.DeletedCount.ToString(CultureInfo.InvariantCulture)]],
            _ when answer.Items.Count == 0 => [[step.Name, shown(step.Key), "-"]],
            _ => answer.Items.Select(item => (string[])[step.Name, shown(item.Key), shown(item.Value)]),
        };

    private static string Json(TransactionResult result, (TxnStep Step, StepResult Answer)[] done) =>
        OutputFormat.Document(json =>
        {
            json.WriteStartObject();
            json.WriteBoolean("succeeded", result.Succeeded);
            json.WriteNumber("revision", result.Revision);
            json.WriteStartArray("results");
            foreach (var (step, answer) in done)
            {
                json.WriteStartObject();
                json.WriteStartObject(step.Name);
                if (step.Kind is TxnStepKind.Delete)
                {
                    json.WriteNumber("deleted", answer.DeletedCount);
                }
                else if (step.Kind is TxnStepKind.Get)
                {
                    json.WriteStartArray("items");
                    foreach (var item in answer.Items)
                    {
                        KeyJson.Write(json, item, step.IsKeysOnly);
                    }

                    json.WriteEndArray();
                }

                json.WriteEndObject();
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        });
}

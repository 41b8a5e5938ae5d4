using System.CommandLine;
using System.Text;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Doctor;
using Kvorum.Commands.Keys;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Transactions;
using Spectre.Console;

namespace Kvorum.Commands.Shell;

/// <summary>Executes the shell's commands.</summary>
internal sealed class ShellSession(ShellCluster cluster, ShellLocks locks, Command root)
{
    private const int DumpKeysDefault = 1_000;
    private const int DumpKeysMax = 100_000;
    private const int DumpCellsMax = 48;
    private const int EchoCellsMax = 200;
    private const string AnyNode = "all";

    /// <summary>Whether the user has entered 'quit'.</summary>
    public bool IsOver { get; private set; }

    /// <summary>Runs one line. Usage and cluster errors are printed instead of thrown.</summary>
    /// <param name="cancel">Cancelled when the user presses Ctrl-C.</param>
    /// <returns>A code of <see cref="ExitCode"/>.</returns>
    public async Task<int> RunAsync(string line, CancellationToken cancel)
    {
        var (words, problem) = CommandWords.Read(line);
        if (problem is not null)
        {
            return Refuse(problem);
        }

        if (words.Count == 0)
        {
            return ExitCode.Done;
        }

        if (ShellVerb.Find(words[0].Text) is not { } verb)
        {
            return Unknown(words[0].Text);
        }

        try
        {
            var (arguments, option) = ShellArguments.Read(root, verb, [.. words.Skip(1)], Console.Error.WriteLine);
            return await RunAsync(verb.Name, line, arguments, option, cancel).ConfigureAwait(false);
        }
        catch (UsageException e)
        {
            return Refuse(e.Message);
        }
        catch (CommandFailedException e)
        {
            return Fail(e.Code, e.Message);
        }
        catch (KvorumClientException e)
        {
            return Fail(ExitCode.Of(e), ErrorText.Of(e));
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            return verb.Name is "insert" or "append" or "delete" or "txn" or "lease"
                ? Fail(ExitCode.OutcomeUnknown, "Interrupted: the write may have been applied.")
                : Fail(ExitCode.Failed, "Interrupted.");
        }
    }

    private Task<int> RunAsync(
        string verb, string line, CommandWord[] arguments, string? option, CancellationToken cancel) => verb switch
        {
            "insert" => InsertAsync(arguments[0].Text, arguments[1].Text, option, cancel),
            "get" when option is not null => ListAsync(arguments[0].Text, cancel),
            "get" => GetAsync(arguments[0].Text, cancel),
            "append" => AppendAsync(arguments[0].Text, arguments[1].Text, cancel),
            "delete" => DeleteAsync(arguments[0].Text, cancel),
            "txn" => TxnAsync(line, arguments, cancel),
            "lease" => cluster.CallAsync(
                link => ShellLeases.RunAsync(link, [.. arguments.Select(word => word.Text)], cancel), cancel),
            "lock" => locks.LockAsync(arguments[0].Text, cancel),
            "unlock" => locks.UnlockAsync(arguments[0].Text),
            "dump" => DumpAsync(arguments.Length > 0 ? arguments[0].Text : "", option, cancel),
            "watch" => WatchAsync(arguments.Length > 0 ? arguments[0].Text : "", cancel),
            "nodes" => NodesAsync(cancel),
            "use" => UseAsync(arguments[0].Text, cancel),
            "help" => Task.FromResult(Help(arguments.Length > 0 ? arguments[0].Text : null)),
            "quit" => Task.FromResult(Quit()),
            _ => throw new System.Diagnostics.UnreachableException($"'{verb}' has no implementation."),
        };

    private async Task<int> InsertAsync(string key, string value, string? lease, CancellationToken cancel)
    {
        KeyCalls.Required(key);
        var options = new PutOptions { LeaseId = lease is null ? 0 : LeaseText.Parse("--lease", lease) };
        await cluster.CallAsync(link => link.PutAsync(key, value, options, cancel), cancel).ConfigureAwait(false);
        return Say($"Value {Brief(value)} inserted to {Shown(key)} successfully");
    }

    private async Task<int> GetAsync(string key, CancellationToken cancel)
    {
        KeyCalls.Required(key);
        var found = await cluster.CallAsync(link => link.GetAsync(key, cancellationToken: cancel), cancel)
            .ConfigureAwait(false);
        if (found is null && KeyCalls.PrefixHint("get", key) is { } hint)
        {
            Console.Error.WriteLine(Shown(hint));
        }

        return found is null ? Missing(key) : Say($"Value \"{Shown(found.Value)}\" found in store");
    }

    private Task<int> ListAsync(string prefix, CancellationToken cancel) => cluster.CallAsync(
        async link =>
        {
            await new KeyList(link, KeyRange.Prefix(prefix), new ListOptions()).PrintAsync(OutputFormat.Table, cancel)
                .ConfigureAwait(false);
            return ExitCode.Done;
        },
        cancel);

    private async Task<int> TxnAsync(string line, CommandWord[] arguments, CancellationToken cancel)
    {
        var plan = ShellTxn.Read(line, arguments);
        var result = await cluster.CallAsync(link => link.CommitAsync(plan.ToTransaction(), cancel), cancel)
            .ConfigureAwait(false);
        TxnCommand.Print(OutputFormat.Table, result, result.Succeeded ? plan.Then : plan.Else);
        return ExitCode.Done;
    }

    private async Task<int> AppendAsync(string key, string value, CancellationToken cancel)
    {
        var call = AppendCommand.CallOf(KeyCalls.Required(key), Encoding.UTF8.GetBytes(value));
        var response = await cluster.CallAsync(link => link.SendAsync(call, cancel), cancel).ConfigureAwait(false);
        KeyCalls.EnsureSuccess(response);
        return Say($"Value {Brief(value)} appended to {Shown(key)} successfully");
    }

    private async Task<int> DeleteAsync(string key, CancellationToken cancel)
    {
        KeyCalls.Required(key);
        return await cluster.CallAsync(link => link.DeleteAsync(key, cancel), cancel).ConfigureAwait(false)
            ? Say($"Key {Shown(key)} deleted from store")
            : Missing(key);
    }

    private async Task<int> DumpAsync(string prefix, string? count, CancellationToken cancel)
    {
        var limit = count is null
            ? DumpKeysDefault
            : OptionText.Read("--limit", count, text => Amount.Count(text, 1, DumpKeysMax));
        var view = await cluster.FindAsync(cancel).ConfigureAwait(false);
        var list = new ListOptions { Limit = limit, SkipsCount = true, Consistency = ReadConsistency.Local };
        var copies = await Task.WhenAll(view.Answered.Select(async node =>
        {
            try
            {
                return new NodeCopy(node.Name, await cluster.Alone(node)
                    .ListAsync(KeyRange.Prefix(prefix), list, cancel).ConfigureAwait(false));
            }
            catch (KvorumClientException e) when (e is not KvorumRefusedException { IsAccessError: true })
            {
                return new NodeCopy(node.Name, null, e.Message);
            }
        })).ConfigureAwait(false);
        NodeCopy[] missing =
        [
            .. copies.Where(copy => copy.Page is null),
            .. view.Nodes.Where(node => node.Problem is not null)
                .Select(node => new NodeCopy(node.Title, null, view.ProblemOf(node))),
        ];
        var dump = StoreDump.Of(copies);
        if (dump.Copies.Count > 0)
        {
            Print(dump);
        }

        foreach (var copy in missing)
        {
            Console.Error.WriteLine($"{copy.Node} did not respond: {copy.Problem}");
        }

        return dump.Copies.Count == 0 ? ExitCode.Unavailable : missing.Length > 0 ? ExitCode.Failed : ExitCode.Done;
    }

    private static void Print(StoreDump dump)
    {
        if (dump.Rows.Count > 0)
        {
            var table = Terminal.Table(["", "KEY", .. dump.Copies.Select(copy => copy.Node)]);
            foreach (var row in dump.Rows)
            {
                var style = row.Differs ? new Style(Color.Yellow) : Style.Plain;
                string[] cells =
                [
                    row.Differs ? "!=" : "",
                    ShownText.Fit(Shown(row.Key), DumpCellsMax),
                    .. row.Values.Select(value =>
                        value is { } there ? ShownText.Fit(Shown(there), DumpCellsMax) : "(missing)"),
                ];
                table.AddRow(cells.Select(cell => new Text(cell, style)));
            }

            Terminal.Output().Write(table);
        }

        Console.WriteLine(dump.Summary());
    }

    /// <summary>
    /// Prints changes until Ctrl-C. It ignores the node selected by 'use', because a watch fails over between nodes
    /// itself.
    /// </summary>
    private async Task<int> WatchAsync(string prefix, CancellationToken cancel)
    {
        if (!(await cluster.FindAsync(cancel).ConfigureAwait(false)).Answered.Any())
        {
            return Fail(ExitCode.Unavailable, "No node responded.");
        }

        var isEstablished = false;
        var changes = cluster.All().Watch(KeyRange.Prefix(prefix), new WatchOptions { TellsProgress = true });
        try
        {
            await foreach (var batch in changes.WithCancellation(cancel).ConfigureAwait(false))
            {
                if (!isEstablished)
                {
                    isEstablished = true;
                    var what = prefix.Length > 0 ? $"keys that begin with {Shown(prefix)}" : "all keys";
                    Say($"Watching {what} after revision {batch.Revision}. Ctrl-C ends it.");
                }

                foreach (var change in batch.Changes)
                {
                    Say(change.IsDelete
                        ? $"{Shown(change.Key)} deleted (revision {change.Revision})"
                        : $"{Shown(change.Key)} = {Shown(change.Current.Value)} (revision {change.Revision})");
                }
            }
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            // Ctrl-C is the normal way to stop a watch, so it is not an error.
        }

        return ExitCode.Done;
    }

    private async Task<int> NodesAsync(CancellationToken cancel)
    {
        var view = await cluster.StatusAsync(cancel).ConfigureAwait(false);
        StatusCommand.PrintTable(view);
        return view.Answered.Any() ? ExitCode.Done : ExitCode.Unavailable;
    }

    private async Task<int> UseAsync(string name, CancellationToken cancel)
    {
        if (name == AnyNode)
        {
            await cluster.UseAsync(null, cancel).ConfigureAwait(false);
            return Say("What follows goes to any node.");
        }

        if (await cluster.UseAsync(name, cancel).ConfigureAwait(false))
        {
            return Say($"What follows goes to {name}; 'use {AnyNode}' goes back to any.");
        }

        var names = string.Join(", ", cluster.View.Answered.Select(node => node.Name));
        return Fail(
            ExitCode.Failed,
            $"Node '{Shown(name)}' is not reachable. Reachable nodes: {(names.Length > 0 ? names : "none")}.");
    }

    private static int Help(string? name)
    {
        if (name is not null)
        {
            return ShellVerb.Find(name) is { } wanted ? Say(wanted.Explanation()) : Unknown(name);
        }

        var table = Terminal.Table("COMMAND", "PURPOSE");
        foreach (var verb in ShellVerb.All)
        {
            var also = verb.Aliases.Count > 0 ? $" (also: {string.Join(", ", verb.Aliases)})" : "";
            table.AddRow(new Text(verb.Usage), new Text(verb.Description + also));
        }

        Terminal.Output().Write(table);
        return Say("'help COMMAND' shows examples. Tab completes commands and keys.");
    }

    private static int Unknown(string name) => Refuse(
        $"Unknown command '{Shown(name)}'.{ShellVerb.SuggestionFor(name)} 'help' lists the commands.");

    private int Quit()
    {
        IsOver = true;
        return ExitCode.Done;
    }

    private static string Shown(Bytes bytes) => ShownText.Of(bytes.Span);

    /// <summary>Shortens a value for a confirmation message.</summary>
    private static string Brief(string value) => ShownText.Fit(Shown(value), EchoCellsMax);

    private static int Say(string text)
    {
        Console.WriteLine(text);
        return ExitCode.Done;
    }

    /// <summary>
    /// Reports a missing key on stdout, because that is a result and not an error. Scripts can detect it by the exit
    /// code.
    /// </summary>
    private static int Missing(string key)
    {
        Console.WriteLine($"Key {Shown(key)} not found in store");
        return ExitCode.NotFound;
    }

    private static int Refuse(string text) => Fail(ExitCode.Usage, text);

    private static int Fail(int code, string text)
    {
        Console.Error.WriteLine(text);
        return code;
    }
}

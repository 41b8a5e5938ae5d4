using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Invocation;

namespace Kvorum.Cli;

/// <summary>
/// Prints --help. System.CommandLine's own layout cannot be customized: it does not group commands, sorts aliases
/// before names, and lists optional arguments as required.
/// </summary>
internal sealed class HelpPage : SynchronousCommandLineAction
{
    private const int Width = 80;
    private const int TermWidthMax = 26;

    private const string Overview = """
        Kvorum: a distributed, linearizable key-value store on Raft.

        Usage:
          kvorum [connection options] COMMAND [arguments] [options]

        Everyday commands:
          up                      Run a cluster on this machine; start here
          put KEY VALUE           Write a key
          get KEY                 Read a key, or several with --prefix
          ls [PREFIX]             List keys
          del KEY                 Delete a key, or several with --prefix
          append KEY ITEM         Add an item to a key's list
          watch KEY               Print changes as they happen
          history KEY             Show a key's earlier values
          status                  Show the nodes and the leader
          shell                   Run commands interactively

        Coordinate programs:
          txn                     Run a transaction from stdin
          lease                   Manage leases, which make keys expire
          lock NAME [COMMAND...]  Hold a lock, or run a command under it
          elect NAME [VALUE]      Campaign in an election, or follow it
          locks, queues           Show who holds locks, and how long queues are
          dead-letters            Show or requeue the items that a queue gave up

        Run a cluster:
          serve                   Run one node
          config                  Check and print a node's settings
          member                  List, add, remove and replace members
          leader                  Show or transfer leadership
          auth, user, role        Manage authentication and permissions
          quota, usage            Limit and show what prefixes and users consume
          compact REVISION        Discard old history
          upgrade, engine         Finalize an upgrade; convert the storage engine

        Find problems:
          doctor                  List problems and their remedies
          health, check           Probe the endpoints; compare the nodes' data
          alarm                   List or clear alarms

        Back up, restore and migrate:
          snapshot                Save, inspect and restore a backup
          backup                  Inspect an archive or scheduled backups
          undo                    Put a prefix back to an earlier time
          load FILE               Write the keys of a JSON export
          import, migrate         Start from a snapshot; copy a running etcd

        Testing and tools:
          lab                     Inject faults into a cluster
          bench                   Measure throughput and latency
          sim, verify             Simulate faults; reproduce the published tests
          completion SHELL        Print a shell completion script
          help, version           The same as --help and --version

        Options:
          --endpoints <URLS>      The cluster to connect to
          -h, --help              Show help
          --version               Print the version

        'kvorum help COMMAND' shows a command's options, examples and exit codes.
        """;

    public override bool ClearsParseErrors => true;

    public static IEnumerable<string> Of(Command command) => command is RootCommand ? LinesOf(Overview) :
    [
        .. Wrap("", command.Description),
        .. Section("Usage", Usage(command)),
        .. Section("Aliases", command.Aliases.Count > 0 ? [$"  {string.Join(", ", command.Aliases)}"] : []),
        .. Section("Commands", Table(
            [.. Help.ChildrenOf(command).Select(child => (child.Name + Help.ArgumentsOf(child), child.Description))])),
        .. Section("Arguments", Table([.. command.Arguments.Select(Row)])),
        .. Section("Options", Table(
            [.. command.Options.Where(option => !option.Hidden).Select(Row), ("-h, --help", "Show this help.")])),
        .. Section("Examples", Help.ExamplesOf(command).SelectMany(LinesOf).Select(line => $"  {line}")),
        "",
        .. LinesOf(Help.ExitCodes),
    ];

    public override int Invoke(ParseResult parseResult)
    {
        parseResult.InvocationConfiguration.Output.WriteLine(
            string.Join(Environment.NewLine, Of(parseResult.CommandResult.Command)));
        return 0;
    }

    private static IEnumerable<string> Usage(Command command)
    {
        if (Help.IsRunnable(command))
        {
            var required = command.Options.Where(one => one.Required).Select(one => $" {one.Name} {one.HelpName}");
            yield return $"  {Help.UsageOf(command)}{string.Concat(required)} [options]";
        }

        if (command.Subcommands.Count > 0)
        {
            yield return $"  {Help.PathOf(command)} COMMAND [options]";
        }
    }

    private static (string Term, string? Text) Row(Argument argument)
    {
        var choices = ChoicesOf(argument) is [_, ..] list ? $" [{list}]" : "";
        var text = argument.Description + choices;
        return (argument.Name, WithDefault(text, argument.HasDefaultValue ? argument.GetDefaultValue() : null));
    }

    private static (string Term, string? Text) Row(Option option)
    {
        var isSwitch = option is Option<bool> or Option<bool?>;
        var value = option.HelpName is [_, ..] name ? name : ChoicesOf(option) is [_, ..] list ? list : "true|false";
        return (
            string.Join(", ", option.Aliases.Append(option.Name)) + (isSwitch ? "" : $" <{value}>"),
            WithDefault($"{option.Description}", option.HasDefaultValue ? option.GetDefaultValue() : null));
    }

    private static string ChoicesOf(Symbol symbol) =>
        string.Join('|', symbol.GetCompletions(CompletionContext.Empty).Select(item => item.Label));

    private static string WithDefault(string text, object? value) =>
        value is null or bool or "" || text.Contains("[default:", StringComparison.Ordinal)
            ? text
            : $"{text} [default: {value}]";

    private static string[] LinesOf(string text) => text.ReplaceLineEndings("\n").Split('\n');

    private static string[] Section(string title, IEnumerable<string> lines) =>
        lines.ToArray() is [_, ..] body ? ["", $"{title}:", .. body] : [];

    /// <summary>Formats rows as two columns. A term that is too long gets its own line.</summary>
    private static IEnumerable<string> Table((string Term, string? Text)[] rows)
    {
        var width = rows.Select(row => Math.Min(row.Term.Length, TermWidthMax)).DefaultIfEmpty().Max();
        return rows.SelectMany(row => row.Term.Length > width
            ? Wrap(new string(' ', width + 4), row.Text).Prepend($"  {row.Term}")
            : Wrap($"  {row.Term.PadRight(width)}  ", row.Text));
    }

    private static IEnumerable<string> Wrap(string start, string? text)
    {
        var line = start;
        foreach (var word in (text ?? "").Split(' '))
        {
            if (line.Length > start.Length && line.Length + word.Length > Width)
            {
                yield return line.TrimEnd();
                line = new string(' ', start.Length);
            }

            line += $"{word} ";
        }

        yield return line.TrimEnd();
    }
}

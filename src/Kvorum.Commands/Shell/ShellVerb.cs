namespace Kvorum.Commands.Shell;

/// <summary>What Tab can complete after a command.</summary>
internal enum WordKind
{
    Nothing = 0,
    Command = 1,
    Key = 2,
    Node = 3,
}

/// <summary>A shell command's syntax and help.</summary>
/// <param name="Arguments">The arguments as 'help' shows them.</param>
/// <param name="ArgumentsMin">The minimum number of arguments.</param>
/// <param name="ArgumentsMax">The maximum number of arguments.</param>
internal sealed record ShellVerb(string Name, string Arguments, int ArgumentsMin, int ArgumentsMax, string Description)
{
    private static readonly ShellVerb[] Verbs =
    [
        new("insert", "KEY VALUE", 2, 2, "writes a key and waits until a majority has it on disk")
        {
            Aliases = ["put", "set"],
            Option = "--lease ID",
            Completes = WordKind.Key,
            Notes =
            [
                "Quote values that contain spaces, except JSON objects and arrays.",
                "Double quotes allow the escapes \\\", \\\\ and \\n; single quotes are literal.",
            ],
            Examples =
            [
                "insert greeting hello",
                "insert here yes --lease 694d8b1c0a2f3e11",
                "insert user {\"name\": \"Ada\", \"age\": 36}",
                "insert greeting \"hello world\"",
            ],
        },
        new("get", "KEY", 1, 1, "reads a key, or all keys with a prefix (linearizable)")
        {
            Option = "--prefix",
            Completes = WordKind.Key,
            Examples = ["get user/ --prefix", "get '' --prefix", "get greeting"],
        },
        new("append", "KEY VALUE", 2, 2, "appends a value to a key's list, creating it if necessary")
        {
            Completes = WordKind.Key,
            Examples = ["append pets dog"],
        },
        new("delete", "KEY", 1, 1, "deletes a key")
        {
            Aliases = ["del"],
            Completes = WordKind.Key,
            Examples = ["delete greeting"],
        },
        new("txn", "TRANSACTION", 1, int.MaxValue, "runs operations atomically, if conditions hold")
        {
            Notes = ["[if CONDITION then] OPERATION [else OPERATION], with 'and' between several; or JSON."],
            Examples =
            [
                "txn put a 1 and put b 2",
                "txn {\"then\": [{\"get\": {\"prefix\": \"user/\"}}]}",
                "txn if mod(\"seat\") = \"0\" then put seat Ada else get seat",
            ],
        },
        new("lease", "VERB [TTL|ID]", 1, 2, "manages leases, which make keys expire")
        {
            Notes = ["The verbs are grant TTL, list, show ID, revoke ID and keep-alive ID, which renews once."],
            Examples = ["lease list", "lease show 694d8b1c0a2f3e11", "lease grant 60"],
        },
        new("lock", "NAME", 1, 1, "waits for a lock and holds it until 'unlock' or 'quit'")
        {
            Examples = ["lock reports"],
        },
        new("unlock", "NAME", 1, 1, "releases a lock of this shell") { Examples = ["unlock reports"] },
        new("dump", "[PREFIX]", 0, 1, "shows every node's keys side by side and marks differences")
        {
            Option = "--limit N",
            Completes = WordKind.Key,
            Notes = ["Reads the first N keys from each node's local copy."],
            Examples = ["dump", "dump user/", "dump --limit 20"],
        },
        new("watch", "[PREFIX]", 0, 1, "shows changes as they happen, until Ctrl-C")
        {
            Completes = WordKind.Key,
            Examples = ["watch", "watch user/"],
        },
        new("nodes", "", 0, 0, "shows every node: role, term, lag, size, health")
        {
            Aliases = ["status"],
            Examples = ["nodes"],
        },
        new("use", "NODE", 1, 1, "sends commands to one node; 'use all' switches back to any")
        {
            Completes = WordKind.Node,
            Notes = ["All nodes give the same results. If this one is unavailable, the shell uses any node."],
            Examples = ["use n2", "use all"],
        },
        new("help", "[COMMAND]", 0, 1, "shows the commands, or one of them with examples")
        {
            Aliases = ["?"],
            Completes = WordKind.Command,
            Examples = ["help", "help insert"],
        },
        new("quit", "", 0, 0, "exits the shell, like Ctrl-D")
        {
            Aliases = ["exit", "q", "x"],
            Examples = ["quit"],
        },
    ];

    public static IReadOnlyList<ShellVerb> All => Verbs;

    public IReadOnlyList<string> Aliases { get; init; } = [];

    /// <summary>The kind of the first argument, for Tab completion.</summary>
    public WordKind Completes { get; init; }

    public IReadOnlyList<string> Notes { get; init; } = [];

    public IReadOnlyList<string> Examples { get; init; } = [];

    /// <summary>An option and the name of its value, if any, such as "--lease ID".</summary>
    public string? Option { get; init; }

    public string Usage => $"{Name} {Arguments}{(Option is null ? "" : $" [{Option}]")}".TrimEnd();

    /// <summary>Finds a command by name or alias, ignoring case; null if there is none.</summary>
    public static ShellVerb? Find(string name) => Array.Find(Verbs, verb =>
        verb.Name.Equals(name, StringComparison.OrdinalIgnoreCase)
        || verb.Aliases.Contains(name, StringComparer.OrdinalIgnoreCase));

    /// <summary>Suggests a command for a typo, or for a command of another tool.</summary>
    public static string SuggestionFor(string name) => name.ToLowerInvariant() switch
    {
        "ls" or "list" or "keys" or "scan" => "get PREFIX --prefix",
        "rm" or "remove" or "unlink" => "delete",
        "create" or "write" => "put",
        "cat" or "read" or "exists" => "get",
        "rpush" => "append",
        "multi" => "txn",
        "subscribe" or "monitor" or "addwatch" => "watch",
        "ps" or "info" or "ping" or "member" or "members" or "endpoint" => "nodes",
        _ => Suggestion.Nearest(name, Verbs.SelectMany(verb => verb.Aliases.Prepend(verb.Name))),
    } is { } meant ? $" Did you mean '{meant}'?" : "";

    /// <summary>
    /// Removes the command's <see cref="Option"/> and its value from <c>words</c>, unless fewer than
    /// <c>ArgumentsMin</c> words would remain.
    /// </summary>
    /// <returns>The option's value, or the option's name if it takes no value. Null if nothing was removed.</returns>
    public string? TakeOption(List<CommandWord> words)
    {
        var parts = Option?.Split(' ') ?? [""];
        var at = words.FindIndex(word => !word.IsQuoted && word.Text == parts[0]);
        if (at < 0 || at + parts.Length > words.Count || words.Count - parts.Length < ArgumentsMin)
        {
            return null;
        }

        var value = words[at + parts.Length - 1].Text;
        words.RemoveRange(at, parts.Length);
        return value;
    }

    /// <summary>Returns the error message for a wrong number of arguments; null if the number is valid.</summary>
    public string? ArgumentCountError(int count)
    {
        if (count >= ArgumentsMin && count <= ArgumentsMax)
        {
            return null;
        }

        var expected = ArgumentsMin == ArgumentsMax ? $"{ArgumentsMin}"
            : ArgumentsMax == int.MaxValue ? $"{ArgumentsMin} or more" : $"{ArgumentsMin} to {ArgumentsMax}";
        var tip = count > ArgumentsMax && ArgumentsMax > 0 ? " Quote values that contain spaces." : "";
        return $"{Name} expected {expected} {(expected == "1" ? "arg" : "args")}, got {count}."
            + $"{Environment.NewLine}Tip: {Usage}, such as: {Examples[^1]}.{tip}";
    }

    /// <summary>Returns the text that 'help COMMAND' prints.</summary>
    public string Explanation()
    {
        string[] also = Aliases.Count > 0 ? [$"Also: {string.Join(", ", Aliases)}"] : [];
        string[] lines =
            [$"{Usage}: {Description}.", .. Notes, .. also, "Examples:", .. Examples.Select(line => $"  {line}")];
        return string.Join(Environment.NewLine, lines);
    }
}

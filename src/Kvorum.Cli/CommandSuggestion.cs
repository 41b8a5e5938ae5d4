using System.CommandLine;
using Kvorum.Commands;
using Kvorum.Server.Input;

namespace Kvorum.Cli;

/// <summary>Suggests the command that was probably meant by a typo, or by a command of another tool.</summary>
internal static class CommandSuggestion
{
    /// <summary>
    /// Command groups of other tools whose verbs are top-level commands in Kvorum, such as 'kv' in 'consul kv get'.
    /// </summary>
    private static readonly string[] ForeignGroups =
        ["kv", "key", "endpoint", "cluster", "compose", "operator", "raft", "etcdctl"];

    /// <summary>
    /// Groups of subcommand names with the same meaning. If the user types a name that the command does not have, the
    /// first name in its group that the command does have is suggested.
    /// </summary>
    private static readonly string[][] Synonyms =
    [
        ["list", "ls"],
        ["remove", "delete", "revoke", "disarm", "rm", "del", "destroy", "leave", "clear"],
        ["add", "grant", "set", "save", "create", "new", "join"],
        ["show", "get", "inspect", "status", "list", "ls", "info", "describe"],
        ["move", "transfer"],
    ];

    /// <summary>Our commands, and their names in etcdctl, consul, zkCli, redis-cli and docker.</summary>
    public static IReadOnlyList<(string Ours, string[] Theirs)> Equivalents { get; } =
    [
        ("up", ["start", "run", "dev", "init", "cluster create"]),
        ("serve", ["start", "run", "server", "agent"]),
        ("put", ["create", "write", "add", "update", "mk", "setex", "expire"]),
        ("get", ["read", "cat", "show", "exists", "mget", "lrange", "stat"]),
        ("get --prefix", ["range", "dump", "export"]),
        ("ls", ["list", "keys", "scan", "dir", "ls2", "tree"]),
        ("del", ["rm", "remove", "unlink", "unset"]),
        ("del --prefix", ["deleteall", "rmr", "rmdir", "flushdb", "flushall"]),
        ("append", ["rpush", "push"]),
        ("watch", ["subscribe", "psubscribe", "monitor", "addwatch", "events", "tail"]),
        ("txn", ["multi", "transaction", "cas", "setnx", "mset", "incr"]),
        ("shell", ["cli", "repl", "console", "connect", "exec"]),
        ("status", ["ps", "info", "stat", "stats", "nodes", "endpoint", "cluster", "cluster show"]),
        ("health", ["ping", "ruok", "cluster-health", "endpoint"]),
        ("usage", ["du", "df", "top", "dbsize"]),
        ("bench", ["check perf", "check datascale"]),
        ("check consistency", ["hashkv"]),
        ("lease", ["session"]),
        ("lease show", ["lease timetolive", "lease ttl", "ttl"]),
        ("lease keep-alive", ["lease renew", "lease refresh"]),
        ("member", ["node", "reconfig"]),
        ("member list", ["members", "peers", "list-peers", "node ls", "cluster list", "cluster ls", "endpoint list"]),
        ("member add", ["join", "cluster add", "cluster meet"]),
        ("member remove", ["leave", "force-leave", "remove-peer", "node rm", "cluster remove", "cluster rm"]),
        ("leader move", ["move-leader", "transfer-leader", "failover"]),
        ("snapshot save", ["bgsave", "dump", "export", "backup save", "backup create"]),
        ("snapshot restore", ["snapshot load", "backup restore"]),
        ("backup list", ["snapshot list", "snapshot ls"]),
        ("migrate", ["make-mirror"]),
        ("undo", ["rollback", "revert"]),
        ("role", ["acl", "setacl", "getacl"]),
        ("role grant-permission", ["role grant"]),
        ("role revoke-permission", ["role revoke"]),
        ("user grant-role", ["user grant"]),
        ("user revoke-role", ["user revoke"]),
        ("quota set", ["setquota"]),
        ("quota list", ["listquota"]),
        ("quota remove", ["delquota"]),
        ("lab resume", ["unpause", "lab unpause"]),
        ("lab heal", ["reconnect", "lab reconnect"]),
    ];

    public static string Missing(Command group) => group is RootCommand
        ? "Expected a command."
        : $"Expected a command: {UsageErrors.Choices([.. Help.ChildrenOf(group).Select(child => child.Name)])}.";

    /// <param name="words">The unknown word and those after it.</param>
    public static string Unknown(Command parent, string[] words)
    {
        string[] lower = [.. words.Take(3).Select(word => word.ToLowerInvariant())];
        while (parent is RootCommand && lower is [var group, [not '-', ..], ..] && ForeignGroups.Contains(group)
            && !Translate($"{group} {lower[1]}").Any())
        {
            lower = lower[1..];
        }

        var advice = (parent is RootCommand ? Advice(lower[0]) : null) ?? Meant(parent, lower) switch
        {
            [] => parent is RootCommand or { Subcommands: [] } ? "" : Missing(parent),
            var meant => $"Did you mean {UsageErrors.Choices([.. meant.Select(name => $"'{name}'")])}?",
        };
        return $"Unknown command {UserInputText.Quote(words[0])}. {advice}".TrimEnd();
    }

    private static string? Advice(string word) => word switch
    {
        "stop" or "down" or "shutdown" => "Ctrl-C or SIGTERM stops 'up' and 'serve'; 'lab stop' stops a lab's node.",
        "log" or "logs" => "'serve' logs to stderr, and 'up' to n1.log and so on in its data directory.",
        "defrag" => "Kvorum needs no defragmentation; 'compact' discards history.",
        "unlock" => "A lock is released when its 'lock' command ends; 'locks' shows the holders.",
        "login" => "Pass --user to each command, or set KVORUM_USER.",
        _ => null,
    };

    private static string[] Meant(Command parent, string[] words)
    {
        var word = words[0];
        var isRoot = parent is RootCommand;
        string[] names = [.. Help.ChildrenOf(parent).Select(child => child.Name)];
        IEnumerable<string>[] bestFirst =
        [
            parent.Child(word) is { } exact ? [exact.Name] : [],
            Translate(isRoot ? string.Join(' ', words.Take(2)) : $"{parent.Name} {word}"),
            isRoot
                ? Translate(word)
                : Synonyms.Where(verbs => verbs.Contains(word)).SelectMany(verbs => verbs).Intersect(names).Take(1),
            parent.Subcommands.Where(group => group.Child(word) is not null).Select(group => $"{group.Name} {word}"),
            Suggestion.Nearest(word, names) is { } nearest ? [nearest] : [],
        ];
        return [.. bestFirst.FirstOrDefault(found => found.Any()) ?? []];
    }

    private static IEnumerable<string> Translate(string phrase) =>
        Equivalents.Where(row => row.Theirs.Contains(phrase)).Select(row => row.Ours);
}

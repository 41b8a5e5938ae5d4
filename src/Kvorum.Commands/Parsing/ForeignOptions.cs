namespace Kvorum.Commands.Parsing;

/// <summary>The options of etcdctl and other tools, which users may type by habit.</summary>
internal static class ForeignOptions
{
    private static readonly string[] EtcdctlGlobal =
    [
        "--cacert", "--cert", "--command-timeout", "--debug", "--dial-timeout", "--discovery-srv",
        "--discovery-srv-name", "--endpoints", "--help", "--hex", "--insecure-discovery", "--insecure-skip-tls-verify",
        "--insecure-transport", "--keepalive-time", "--keepalive-timeout", "--key", "--password", "--user",
        "--write-out", "-d", "-h", "-w",
    ];

    /// <summary>Every option in the help of etcdctl 3.4.23 and 3.5.16.</summary>
    public static IReadOnlyList<string> Etcdctl { get; } =
    [
        "--auto-compact", "--auto-defrag", "--bump-revision", "--cacert", "--cert", "--cluster", "--command-timeout",
        "--consistency", "--count-only", "--data-dir", "--debug", "--dest-cacert", "--dest-cert",
        "--dest-insecure-transport", "--dest-key", "--dest-password", "--dest-prefix", "--dest-user", "--detail",
        "--dial-timeout", "--discovery-srv", "--discovery-srv-name", "--endpoints", "--from-key", "--help", "--hex",
        "--ignore-lease", "--ignore-value", "--initial-advertise-peer-urls", "--initial-cluster",
        "--initial-cluster-token", "--initial-memory-map-size", "--insecure-discovery", "--insecure-skip-tls-verify",
        "--insecure-transport", "--interactive", "--keepalive-time", "--keepalive-timeout", "--key", "--keys",
        "--keys-only", "--learner", "--lease", "--limit", "--listen", "--load", "--mark-compacted", "--name",
        "--new-user-password", "--no-descriptions", "--no-dest-prefix", "--no-password", "--no-ttl", "--once",
        "--order", "--password", "--peer-urls", "--physical", "--prefix", "--prev-kv", "--print-value-only",
        "--progress-notify", "--range", "--rev", "--skip-hash-check", "--sort-by", "--transformer", "--ttl", "--user",
        "--wal-dir", "--write-out", "-d", "-h", "-i", "-l", "-w",
    ];

    /// <returns>
    /// The etcdctl options that a user might pass to this command by mistake. For a command that stores a value, these
    /// are only the options of the corresponding etcdctl command. For any other command, they are all of etcdctl's
    /// options.
    /// </returns>
    public static IReadOnlyList<string> EtcdctlFor(string? command) => command switch
    {
        "put" => [.. EtcdctlGlobal, "--ignore-lease", "--ignore-value", "--lease", "--prev-kv"],
        "elect" => [.. EtcdctlGlobal, "--listen", "-l"],
        "append" => ["-h"], // etcdctl has no 'append' command.
        _ => Etcdctl,
    };

    /// <returns>The option among <paramref name="own"/> that has the same purpose, or null.</returns>
    public static string? Equivalent(string name, IReadOnlyList<string> own)
    {
        string[] candidates = name.TrimStart('-') switch
        {
            "o" or "w" or "write-out" or "format" => ["--output"],
            "json" or "ojson" or "wjson" => ["--output json"],
            "command-timeout" or "dial-timeout" => ["--timeout"],
            "host" or "server" or "url" or "http-addr" => ["--endpoints"],
            "new-user-password" => ["--new-password-file"],
            "rev" or "revision" => ["--at", "--from"],
            "prev-kv" => ["--previous"],
            "consistency" or "stale" => ["--local"],
            "r" or "R" or "rf" or "recurse" or "recursive" => ["--prefix"],
            "l" => ["--listen"],
            "n" => ["--dry-run", "--limit", "--nodes"],
            "u" => ["--user"],
            "v" or "V" => ["--verbose", "--version"],
            "y" => ["--yes"],
            "?" => ["--help"],
            _ => [],
        };
        return candidates.FirstOrDefault(candidate => own.Contains(candidate.Split(' ')[0]));
    }
}

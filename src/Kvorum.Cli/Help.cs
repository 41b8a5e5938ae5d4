using System.CommandLine;
using System.Text.RegularExpressions;

namespace Kvorum.Cli;

/// <summary>The usage lines, examples and exit codes of --help.</summary>
internal static partial class Help
{
    public const string ExitCodes = """
        Exit codes:
          0  success                        4  unavailable; nothing changed
          1  failed or rejected             5  unknown: the write may have been applied
          2  invalid usage or setting      70  a node's fatal error, or a bug
          3  key, lease or quota not found
        """;

    /// <summary>
    /// The examples for --help, which work on a cluster from 'kvorum up'. An indented line continues the previous one.
    /// </summary>
    private const string Examples = """
        kvorum up  # three nodes on this machine, in ./kvorum-data
        kvorum up --nodes 5 --port 3379 --data-dir /tmp/five
        kvorum up --verbose  # also the commands that restart and add nodes
        kvorum up --nodes 5 --lab  # enable fault injection
        kvorum up --secure  # with TLS and a root user
        KVORUM_LOG_LEVEL=debug kvorum up  # nodes inherit the environment
        kvorum put greeting hello
        kvorum put picture - < picture.png
        kvorum put greeting hello \
          --endpoints http://127.0.0.1:2379,http://127.0.0.1:2389
        kvorum put greeting hello --endpoints https://n1.example:2379 --cacert ca.crt
        kvorum put here yes --lease $(kvorum lease grant 60)
        kvorum get greeting
        kvorum get greeting --local  # without a quorum; may be stale
        kvorum get settings/ --prefix --limit 10 --output json
        kvorum get picture > picture.png
        kvorum ls
        kvorum ls settings/ --output json
        kvorum config --config-file cluster.yaml --name n1
        kvorum config --config-file cluster.yaml --name n1 --output json
        kvorum serve  # a single-node cluster in ./default.kvorum
        kvorum serve --name n1 --data-dir n1 \
          --listen-client-urls http://127.0.0.1:2379 \
          --listen-peer-urls http://127.0.0.1:2380 \
          --initial-cluster \
          n1=http://127.0.0.1:2380,n2=http://127.0.0.1:2390,n3=http://127.0.0.1:2400
        kvorum serve --config-file cluster.yaml --name n1  # one file for all nodes
        KVORUM_NAME=n1 kvorum serve --config-file n1.json
        kvorum serve --name n4 --listen-client-urls http://127.0.0.1:2409 \
          --listen-peer-urls http://127.0.0.1:2410 \
          --join http://127.0.0.1:2379  # join a running cluster
        kvorum serve --listen-client-urls https://0.0.0.0:2379 --cert-file n1.crt \
          --key-file n1.key  # over TLS
        kvorum import backup.db  # a single-node cluster in ./default.kvorum
        kvorum import backup.db --name n1 --data-dir n1 \
          --listen-peer-urls http://127.0.0.1:2380 \
          --initial-cluster \
          n1=http://127.0.0.1:2380,n2=http://127.0.0.1:2390,n3=http://127.0.0.1:2400
        kvorum import backup.db --config-file n1.json
        kvorum append pets dog
        echo -n parrot | kvorum append pets -
        kvorum del greeting
        kvorum status
        kvorum status --endpoints 127.0.0.1:2379,127.0.0.1:2389,127.0.0.1:2399
        kvorum status --output json
        kvorum bench
        kvorum bench --op range --clients 1000 --seconds 10 --output json
        kvorum bench --start-up 1000000  # memory per key and restart time
        kvorum bench --endpoints http://127.0.0.1:2379,http://127.0.0.1:2389 \
          --op mixed --clients 200
        kvorum shell
        printf 'insert a 1\nget a\n' | kvorum shell
        kvorum check consistency
        kvorum check consistency --output json
        kvorum health
        kvorum health --live --endpoints http://127.0.0.1:2389
        kvorum doctor
        kvorum doctor --output json
        kvorum alarm list
        kvorum alarm disarm
        kvorum member list
        kvorum member add n4 --peer-url http://127.0.0.1:2410 --dry-run
        kvorum member remove n2
        kvorum member list --output json
        kvorum member add n4 --peer-url http://127.0.0.1:2410
        kvorum member add n4 --peer-url http://127.0.0.1:2410 --learner --wait false
        kvorum member remove n2 --dry-run
        kvorum member prune n4 n5
        kvorum member promote n4
        kvorum member replace n2 n4 --peer-url http://127.0.0.1:2410
        kvorum member update n2 --peer-url https://127.0.0.1:2390
        kvorum leader show
        kvorum leader move n2
        kvorum leader move
        kvorum auth enable  # prompts for root's new password
        kvorum auth disable --user root
        kvorum auth status
        kvorum auth reset-root --data-dir kvorum-data/n1
        kvorum user add alice
        kvorum user add alice --new-password-file alice.txt --user root \
          --password-file root.txt
        kvorum user delete alice
        kvorum user delete alice --revoke-leases
        kvorum user get alice
        kvorum user list
        kvorum user passwd alice
        kvorum user grant-role alice shop
        kvorum user revoke-role alice shop
        kvorum role add shop
        kvorum role delete shop
        kvorum role get shop
        kvorum role list
        kvorum role grant-permission shop readwrite shop/ --prefix
        kvorum role revoke-permission shop shop/ --prefix
        kvorum quota set prefix shop/ --bytes 512MiB --keys 100000
        kvorum quota set prefix shop/ --keys none  # keeps the limit on bytes
        kvorum quota set user alice --leases 1000 --requests-per-second 500
        kvorum quota set default --watchers 10000  # for users without their own
        kvorum quota list
        kvorum quota remove prefix shop/
        kvorum usage
        kvorum usage shop/ --by prefix --limit 50
        kvorum usage --by user --output json
        kvorum migrate --from http://etcd1:2379,http://etcd2:2379 \
          --endpoints http://n1:2379
        kvorum migrate cut-over --from http://etcd1:2379 --endpoints http://n1:2379
        kvorum migrate status
        kvorum upgrade status
        kvorum upgrade finalize
        kvorum lock reports  # held until Ctrl-C
        kvorum lock reports -- sh -c 'echo "$KVORUM_LOCK_KEY $KVORUM_LOCK_TOKEN"'
        kvorum lock reports --wait 5s -- date
        kvorum elect scheduler host-7  # leads until Ctrl-C, once elected
        kvorum elect scheduler --listen
        kvorum locks
        kvorum locks reports --output json
        kvorum queues
        kvorum queues jobs/ --limit 10
        kvorum dead-letters list jobs
        kvorum dead-letters list jobs --limit 1000 --output json
        kvorum dead-letters requeue jobs --all
        kvorum sim
        kvorum sim --seed 42 --trace run.jsonl
        kvorum sim --minutes 60 --output json
        kvorum sim --scenario kvorum-sim-42.txt
        kvorum verify cluster --minutes 10 --engine rocksdb
        kvorum verify simulation --seeds 2000
        kvorum verify determinism --seeds 100 --other ../Debug/net11.0/kvorum.dll
        kvorum verify mutants --mutants 1-24  # needs a build with -p:Mutants=true
        kvorum watch greeting
        kvorum watch settings/ --prefix --from 1 --output json
        kvorum history greeting
        kvorum history greeting --limit 5 --output json
        kvorum txn <<< $'mod("seat") = "0"\n\nput seat Ada\n\nget seat\n'  # if absent
        kvorum txn <<< '{"then": [{"put": {"key": "a", "value": "1"}},
          {"get": {"prefix": ""}}]}'
        kvorum lease grant 60
        kvorum lease list
        kvorum lease revoke 694d8b1c0a2f3e11
        kvorum lease show 694d8b1c0a2f3e11
        kvorum lease keep-alive 694d8b1c0a2f3e11
        kvorum compact $(kvorum put now yes -o json | jq .revision)  # all history
        kvorum snapshot save backup.db
        kvorum snapshot inspect backup.db
        kvorum snapshot save - | gzip > backup.db.gz
        kvorum snapshot inspect backup.db --output json
        kvorum snapshot restore backup.db  # a single-node cluster in ./default.kvorum
        kvorum snapshot restore backup.db \
          --bump-revision 0  # keep revisions and history
        kvorum snapshot restore backup.db --config-file n1.json
        kvorum snapshot restore /mnt/archive --at 14:30 --config-file n1.json
        kvorum snapshot salvage rescued.db --data-dir damaged.kvorum
        kvorum backup list /mnt/archive
        kvorum backup list 's3://backups/kvorum?region=eu-west-1'
        kvorum backup verify /mnt/archive --archive-key-file archive.key
        kvorum backup full /mnt/archive
        kvorum undo --prefix shop/ --to "10m ago"
        kvorum undo --prefix shop/ --to 1234 --dry-run
        kvorum load keys.json --dry-run
        kvorum load keys.json --strip-prefix staging/ --add-prefix production/
        kvorum completion bash >> ~/.bashrc
        kvorum completion zsh > "${fpath[1]}/_kvorum"
        kvorum completion fish > ~/.config/fish/completions/kvorum.fish
        kvorum completion pwsh >> $PROFILE
        kvorum help lease grant
        kvorum version
        kvorum lab partition n1,n2 n3,n4,n5
        kvorum lab status
        kvorum lab heal
        kvorum lab partition n1 n2,n3 --for 30s
        kvorum lab end n1-7
        kvorum lab isolate n1 --for 30s
        kvorum lab cut n1 n2
        kvorum lab delay n1 n2,n3 200ms
        kvorum lab delay all all 50ms
        kvorum lab drop all n3 30%
        kvorum lab drop-next n1 n2
        kvorum lab drop-next n1 n2 5
        kvorum lab bandwidth n1 n3 64KiB
        kvorum lab slow-disk n1 200ms --for 1m
        kvorum lab clock n2 2
        kvorum lab export raft-course
        kvorum lab report
        kvorum lab report my-report --only 5,8
        kvorum lab report --partition-with ./partition.sh \
          --reconnect-with ./reconnect.sh --stop-with ./stop.sh \
          --start-with ./start.sh --endpoints http://localhost:8080
        kvorum lab failing-disk n1
        kvorum lab full-disk n1 --for 30s
        kvorum lab campaign n1
        kvorum lab candidate n1
        kvorum lab add
        kvorum lab stop n1
        kvorum lab start n1
        kvorum lab pause n1
        kvorum lab resume n1
        kvorum lab kill n1
        kvorum lab restart n1
        """;

    public static string PathOf(Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } up ? $"{PathOf(up)} {command.Name}" : "kvorum";

    public static string UsageOf(Command command) => PathOf(command) + ArgumentsOf(command);

    /// <summary>Formats a command's arguments for its usage line, such as " NAME [COMMAND...]".</summary>
    public static string ArgumentsOf(Command command) => string.Concat(
        from argument in command.Arguments
        let name = argument.Arity.MaximumNumberOfValues > 1 ? $"{argument.Name}..." : argument.Name
        select argument.Arity.MinimumNumberOfValues == 0 ? $" [{name}]" : $" {name}");

    public static IEnumerable<Command> ChildrenOf(Command command) => command.Subcommands.Where(child => !child.Hidden);

    /// <summary>Whether a command can run by itself, as opposed to only grouping subcommands.</summary>
    public static bool IsRunnable(Command command) => command.Subcommands.Count == 0 || command.Action is not null;

    /// <summary>
    /// Returns the help examples that use a command. For a command group, returns one example per subcommand.
    /// </summary>
    public static string[] ExamplesOf(Command command) => IsRunnable(command)
        ? [.. Separator().Split(Examples)
            .Where(example => $"{example} ".Contains($"{PathOf(command)} ", StringComparison.Ordinal))
            .OrderBy(example => !example.StartsWith(PathOf(command), StringComparison.Ordinal))]
        : [.. command.Subcommands.SelectMany(child => ExamplesOf(child).Take(1))];

    [GeneratedRegex(@"\r?\n(?! )")]
    private static partial Regex Separator();
}

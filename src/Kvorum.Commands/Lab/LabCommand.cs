using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Kvorum.Server.Lab;

namespace Kvorum.Commands.Lab;

/// <summary>'kvorum lab': injects and heals faults in a cluster that was started with --lab.</summary>
internal static class LabCommand
{
    private const string Everybody = "all";

    private static readonly TimeSpan AskMax = TimeSpan.FromSeconds(1);

    /// <param name="report">The 'lab report' subcommand. It is passed in because Kvorum.Harness defines it.</param>
    public static Command Create(Command report) => new("lab", "Inject faults into a cluster started with --lab.")
    {
        Status(),
        Partition(),
        Heal(),
        End(),
        OnNodes("isolate", "Disconnect a node from all others."),
        OnLinks("cut", "Drop all messages in one direction."),
        OnLinks("delay", "Add latency in one direction.", FaultAmount.Time),
        OnLinks("drop", "Drop a fraction of the messages in one direction.", FaultAmount.Share),
        OnLinks("drop-next", "Drop the next messages in one direction.", FaultAmount.Count),
        OnLinks("bandwidth", "Limit bandwidth in one direction.", FaultAmount.BytesPerSecond),
        OnNodes("slow-disk", "Delay each log sync.", FaultAmount.Time),
        OnNodes("failing-disk", "Fail the next log sync, which stops the node."),
        OnNodes("full-disk", "Fail log and snapshot writes as a full disk does."),
        OnNodes("clock", "Change the speed of the election timer.", FaultAmount.Factor),
        Do("stop", "Stop Raft on a node; HTTP keeps running.", "{0} is stopped.", isFault: true),
        Do("start", "Start Raft again.", "{0} is started."),
        Do("pause", "Pause a process (SIGSTOP).", "{0} is paused.", isFault: true),
        Do("resume", "Resume a paused process.", "{0} was resumed."),
        Do("kill", "Kill a process (kill -9).", "{0} was killed.", isFault: true),
        Do("restart", "Restart a process, killing it first if necessary.", "{0} was restarted."),
        Do("campaign", "Expire a node's election timer.", "{0} is campaigning."),
        Do("candidate", "Start an election without a pre-vote.", "{0} is a candidate."),
        Other("add", "Start a new node that joins the cluster.", [], async (_, lab, cancel) =>
        {
            var response = await lab.AddAsync(cancel).ConfigureAwait(false);
            var name = NodeResponse.Read<LabAddition>(response).Node;
            return [($"{name} started and is joining. Remove it with 'kvorum member remove {name}'.", response)];
        }),
        report,
        LabExportCommand.Create(),
    };

    private static Command Status()
    {
        var common = new LabOptions();
        var command = new Command("status", "Show the nodes and active faults.");
        common.AddTo(command, isFault: false);
        command.SetAction(async (parsed, cancel) =>
        {
            using var client = common.Connect(parsed);
            var response = await new LabCalls(client).StatusAsync(cancel).ConfigureAwait(false);
            var reports = await Task.WhenAll(
                NodeResponse.Read<LabView>(response).Nodes.Where(node => node.Up).Select(node => node.Endpoint)
                    .OfType<Uri>().Select(url => NodeStatusQuery.AskAsync(client, url, AskMax, cancel)))
                .ConfigureAwait(false);
            LabOutput.Status(common.Format(parsed), response, reports);
            return ExitCode.Done;
        });
        return command;
    }

    private static Command Partition()
    {
        var groups = new Argument<string[]>("GROUP")
        {
            Description = "Two or more groups to separate, such as n1,n2 n3,n4,n5.",
            Arity = ArgumentArity.OneOrMore,
        };
        return Fault(
            "partition", "Partition the cluster, replacing any existing partition.", [groups],
            async (parsed, lab, duration, cancel) =>
            {
                var names = parsed.GetRequiredValue(groups).Select(NamesOf).ToArray();
                if (names.Length < 2)
                {
                    throw new UsageException(
                        "GROUP: expected two or more, such as n1,n2 n3,n4,n5, found one: "
                        + $"'{string.Join(',', names[0])}'.");
                }

                var response = await lab.PartitionAsync(names, duration, cancel).ConfigureAwait(false);
                return [(LabOutput.Begun(response), response)];
            });
    }

    private static Command Heal() => Other(
        "heal", "Clear all faults and restart stopped nodes.", [], async (_, lab, cancel) =>
        {
            var response = await lab.HealAsync(cancel).ConfigureAwait(false);
            return [("All faults were cleared.", response)];
        });

    private static Command End()
    {
        var fault = new Argument<string>("FAULT")
        {
            Description = "A fault id from 'kvorum lab status', such as n1-7.",
        };
        return Other("end", "Clear one fault.", [fault], async (parsed, lab, cancel) =>
        {
            var id = parsed.GetRequiredValue(fault);
            return [($"{id} was cleared.", await lab.EndAsync(id, cancel).ConfigureAwait(false))];
        });
    }

    private static Command OnLinks(string kind, string description, FaultAmount? amount = null)
    {
        var from = new Argument<string>("FROM") { Description = "Sending nodes, such as n1,n2, or 'all'." };
        var to = new Argument<string>("TO") { Description = "Receiving nodes, such as n1,n2, or 'all'." };
        var number = amount?.Argument();
        return Fault(kind, description, [from, to, number], async (parsed, lab, duration, cancel) =>
        {
            var sends = parsed.GetRequiredValue(from);
            var hears = parsed.GetRequiredValue(to);
            var much = amount?.Of(parsed.GetRequiredValue(number!)); // number is not null whenever amount is not null.
            var needsAll = sends == Everybody || hears == Everybody;
            var all = needsAll ? await NamesAsync(lab, cancel).ConfigureAwait(false) : [];
            var spec = new JsonObject
            {
                ["kind"] = kind,
                ["from"] = (sends == Everybody ? all : NamesOf(sends)).ToJson(),
                ["to"] = (hears == Everybody ? all : NamesOf(hears)).ToJson(),
            };
            return await BeginAsync(lab, duration, spec.WithOptional("amount", much), cancel).ConfigureAwait(false);
        });
    }

    private static Command OnNodes(string kind, string description, FaultAmount? amount = null)
    {
        var nodes = new Argument<string>("NODE") { Description = "One or more nodes, such as n1,n2." };
        var number = amount?.Argument();
        return Fault(kind, description, [nodes, number], (parsed, lab, duration, cancel) =>
        {
            var much = amount?.Of(parsed.GetRequiredValue(number!)); // number is not null whenever amount is not null.
            var spec = new JsonObject { ["kind"] = kind, ["nodes"] = NamesOf(parsed.GetRequiredValue(nodes)).ToJson() };
            return BeginAsync(lab, duration, spec.WithOptional("amount", much), cancel);
        });
    }

    /// <param name="done">The success message, with {0} for the node.</param>
    private static Command Do(string action, string description, string done, bool isFault = false)
    {
        var nodes = new Argument<string>("NODE") { Description = "One or more nodes, such as n1,n2." };
        var targets = action is "pause" or "resume" or "kill" or "restart" ? nodes : null;
        return Command(action, description, [nodes], isFault, DoAsync, targets);

        async Task<List<(string, byte[])>> DoAsync(
            ParseResult parsed, LabCalls lab, TimeSpan? duration, CancellationToken cancel)
        {
            // Validate all names before acting on any node.
            var known = await NamesAsync(lab, cancel).ConfigureAwait(false);
            var names = NamesOf(parsed.GetRequiredValue(nodes));
            if (names.FirstOrDefault(name => !known.Contains(name)) is { } unknown)
            {
                throw new UsageException(
                    $"NODE: expected node names ({string.Join(", ", known)}), found '{unknown}'.");
            }

            var results = new List<(string, byte[])>();
            foreach (var node in names)
            {
                var response = await lab.DoAsync(node, action, duration, cancel).ConfigureAwait(false);
                results.Add((string.Format(null, done, node), response));
            }

            return results;
        }
    }

    private static async Task<string[]> NamesAsync(LabCalls lab, CancellationToken cancel)
    {
        var view = NodeResponse.Read<LabView>(await lab.StatusAsync(cancel).ConfigureAwait(false));
        return [.. view.Nodes.Select(node => node.Name)];
    }

    private static string[] NamesOf(string text) => text.Split(',', StringSplitOptions.TrimEntries);

    private static async Task<List<(string, byte[])>> BeginAsync(
        LabCalls lab, TimeSpan? duration, JsonObject spec, CancellationToken cancel)
    {
        var response = await lab.BeginAsync("/lab/faults", duration, spec, cancel).ConfigureAwait(false);
        return [(LabOutput.Begun(response), response)];
    }

    private static Command Other(
        string name,
        string description,
        Argument?[] arguments,
        Func<ParseResult, LabCalls, CancellationToken, Task<List<(string, byte[])>>> run) =>
        Command(name, description, arguments, isFault: false, (parsed, lab, _, cancel) => run(parsed, lab, cancel));

    private static Command Fault(
        string name,
        string description,
        Argument?[] arguments,
        Func<ParseResult, LabCalls, TimeSpan?, CancellationToken, Task<List<(string, byte[])>>> run) =>
        Command(name, description, arguments, isFault: true, run);

    private static Command Command(
        string name,
        string description,
        Argument?[] arguments,
        bool isFault,
        Func<ParseResult, LabCalls, TimeSpan?, CancellationToken, Task<List<(string, byte[])>>> run,
        Argument<string>? targets = null)
    {
        var common = new LabOptions();
        var command = new Command(name, description);
        foreach (var argument in arguments.OfType<Argument>())
        {
            command.Add(argument);
        }

        common.AddTo(command, isFault);
        command.SetAction(async (parsed, cancel) =>
        {
            var duration = isFault ? common.Lasts(parsed) : null;
            using var client = common.Connect(parsed);
            var results = await run(parsed, new LabCalls(client), duration, cancel).ConfigureAwait(false);
            var names = targets is null ? [] : NamesOf(parsed.GetRequiredValue(targets));
            LabOutput.Did(common.Format(parsed), results, names);
            return ExitCode.Done;
        });
        return command;
    }
}

using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Documents;
using Spectre.Console;

namespace Kvorum.Commands.Members;

/// <summary>'kvorum member': lists and changes the members of a running cluster.</summary>
internal static class MemberCommand
{
    private const int ConnectedColumn = 4;

    public static Command Create() => new("member", "Show and change the members of a running cluster.")
    {
        List(),
        Add(),
        Remove(),
        PruneCommand.Create(),
        Promote(),
        Replace(),
        Update(),
    };

    private static Command List()
    {
        var command = new Command("list", "List the members with their addresses and lag.");
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var calls = new MemberCalls(cluster);
            MembersReport report;
            byte[] body;
            try
            {
                (report, body) = await calls.ListAsync(cancel).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException)
            {
                if (await calls.ListLocallyAsync(cancel).ConfigureAwait(false) is not { } local)
                {
                    throw;
                }

                (report, body) = local;
                Console.Error.WriteLine(
                    $"No quorum: this list comes from {report.Node} alone and may be stale.");
            }

            Print(parsed.Format(), report, body);
            return ExitCode.Done;
        });
    }

    private static Command Add()
    {
        var name = new Argument<string>("NAME") { Description = "The new node's name." };
        var staysLearner = new Option<bool>("--learner")
        {
            Description = "Keep it a non-voting learner until 'member promote'.",
        };
        var addresses = new MemberAddressOptions();
        var common = new MemberOptions();
        var command = new Command("add", "Add a node as a learner and promote it once it catches up.") { name };
        addresses.AddTo(command);
        command.Add(staysLearner);
        return common.Bind(command, async (parsed, calls, cancel) =>
        {
            var node = MemberName(parsed, name);
            var peerUrl = addresses.PeerUrl(parsed);
            var isLearner = parsed.GetValue(staysLearner);
            var body = MemberCalls.NewMemberBody(node, peerUrl, addresses.ClientUrls(parsed), isLearner);
            var response = await calls
                .ChangeAsync(HttpMethod.Post, "/v1/members", common.IsDryRun(parsed), body, cancel)
                .ConfigureAwait(false);
            if (!common.IsDryRun(parsed) && !ChangeText.VotedBefore(response, node))
            {
                StartLine.Print(MembershipParser.Parse(response), node, peerUrl);
            }

            var isVoter = ChangeText.VotedBefore(response, node);
            var stays = isLearner || MembershipParser.Parse(response).Find(node) is { Kind: "learner" };
            var accepted = isVoter ? $"{node} is already a voter."
                : isLearner ? $"{node} is a learner."
                : stays ? $"{node} is already a learner; promote it with 'kvorum member promote {node}'."
                : $"{node} is a learner and will be promoted.";
            return await common.FinishAsync(
                parsed, response, accepted,
                stays ? null : VoterWait(common.Wait(parsed, calls), response, node, cancel),
                isVoter ? accepted : $"{node} was promoted to voter.").ConfigureAwait(false);
        });
    }

    private static Command Remove()
    {
        var name = new Argument<string>("NAME") { Description = "The member to remove; it may be the leader." };
        var common = new MemberOptions();
        var command = new Command("remove", "Remove a member permanently; its process exits.") { name };
        return common.Bind(command, async (parsed, calls, cancel) =>
        {
            var node = MemberName(parsed, name);
            var response = await calls.ChangeAsync(
                HttpMethod.Delete, MemberCalls.PathOf(node), common.IsDryRun(parsed), body: null, cancel)
                .ConfigureAwait(false);
            return await common.FinishAsync(
                parsed, response, $"{node} is leaving.",
                () => common.Wait(parsed, calls).ForRemovalAsync(node, cancel), $"{node} was removed.")
                .ConfigureAwait(false);
        });
    }

    private static Command Promote()
    {
        var name = new Argument<string>("NAME") { Description = "A learner that has caught up." };
        var common = new MemberOptions();
        var command = new Command("promote", "Promote a learner to voter.") { name };
        return common.Bind(command, async (parsed, calls, cancel) =>
        {
            var node = MemberName(parsed, name);
            var response = await calls.ChangeAsync(
                HttpMethod.Post, MemberCalls.PathOf(node, "promote"), common.IsDryRun(parsed), body: null, cancel)
                .ConfigureAwait(false);
            var isVoter = ChangeText.VotedBefore(response, node);
            var accepted = isVoter ? $"{node} is already a voter." : $"{node} is being promoted.";
            return await common.FinishAsync(
                parsed, response, accepted, VoterWait(common.Wait(parsed, calls), response, node, cancel),
                isVoter ? accepted : $"{node} was promoted to voter.").ConfigureAwait(false);
        });
    }

    private static Command Replace()
    {
        var old = new Argument<string>("OLD") { Description = "The member to replace; it may be down." };
        var name = new Argument<string>("NEW") { Description = "The new node's name." };
        var addresses = new MemberAddressOptions();
        var common = new MemberOptions();
        var command = new Command(
            "replace", "Replace a member atomically once the new node catches up.") { old, name };
        addresses.AddTo(command);
        return common.Bind(command, async (parsed, calls, cancel) =>
        {
            var gone = MemberName(parsed, old);
            var node = MemberName(parsed, name);
            var peerUrl = addresses.PeerUrl(parsed);
            var body = MemberCalls.NewMemberBody(node, peerUrl, addresses.ClientUrls(parsed), staysLearner: false);
            var response = await calls.ChangeAsync(
                HttpMethod.Post, MemberCalls.PathOf(gone, "replace"), common.IsDryRun(parsed), body, cancel)
                .ConfigureAwait(false);
            if (!common.IsDryRun(parsed) && !ChangeText.VotedBefore(response, node))
            {
                StartLine.Print(MembershipParser.Parse(response), node, peerUrl);
            }

            var isDone = ChangeText.VotedBefore(response, node) && MembershipParser.Parse(response).Find(gone) is null;
            var accepted = isDone
                ? $"{node} is already a voter and {gone} is not a member."
                : $"{node} is a learner and will replace {gone}.";
            var wait = common.Wait(parsed, calls);
            return await common.FinishAsync(
                parsed, response, accepted,
                isDone ? VoterWait(wait, response, node, cancel) : () => wait.ForVoterAsync(node, gone, cancel),
                isDone ? accepted : $"{node} has replaced {gone}.").ConfigureAwait(false);
        });
    }

    /// <summary>Creates 'member update'. It uses etcd's API, which every release supports.</summary>
    private static Command Update()
    {
        var name = new Argument<string>("NAME") { Description = "The member; it may be down." };
        var peerUrl = new Option<string>("--peer-url")
        {
            Description = "The member's new peer URL.",
            HelpName = "URL",
            Required = true,
        };
        var command = new Command("update", "Announce a member's new peer URL before its restart.") { name, peerUrl };
        return command.WithClient(async (parsed, cluster, cancel) =>
        {
            var node = MemberName(parsed, name);
            var url = MemberAddressOptions.PeerUrl(parsed.GetRequiredValue(peerUrl));
            var (report, _) = await new MemberCalls(cluster).ListAsync(cancel).ConfigureAwait(false);
            var member = report.Find(node) ?? throw new CommandFailedException(
                ExitCode.Failed, $"Member: expected the name of a member, found '{node}'.");
            await cluster.UpdateMemberAsync(Convert.ToUInt64(member.Id, 16), url, cancel).ConfigureAwait(false);
            var text = MemberCalls.UrlText(url);
            OutputFormat.PrintDone(
                parsed.Format(), $"The membership now lists {node} at {text}. Restart it with that peer URL.",
                new() { ["name"] = node, ["peer_url"] = text });
            return ExitCode.Done;
        });
    }

    /// <summary>
    /// Returns a function that waits until the node is a voter. Returns null if there is nothing to wait for: the node
    /// was already a voter, and no membership change is in progress.
    /// </summary>
    private static Func<Task<byte[]>>? VoterWait(
        MemberWait wait, byte[] response, string node, CancellationToken cancel)
    {
        var report = MembershipParser.Parse(response);
        var isInProgress = report.ChangeInProgress && report.Find(node) is { Kind: "voter" };
        return isInProgress || !ChangeText.VotedBefore(response, node)
            ? () => wait.ForVoterAsync(node, inPlaceOf: null, cancel)
            : null;
    }

    private static string MemberName(ParseResult parsed, Argument<string> argument) =>
        OptionText.Read(argument.Name, parsed.GetRequiredValue(argument), SettingText.Name);

    /// <summary>
    /// Formats a member's kind for display, such as "voter". It adds the name of any member that this member replaces,
    /// and a note if the member may not vote because it lost its data.
    /// </summary>
    private static string KindOf(MemberReport member) =>
        $"{member.Kind}{(member.Replaces is { } old ? $" for {old}" : "")}{(member.MayVote ? "" : " (lost its data)")}";

    private static void Print(string format, MembersReport report, byte[] body)
    {
        if (format == OutputFormat.Json)
        {
            Console.WriteLine(ChangeText.Json(body, membersAfter: null));
            return;
        }

        if (format == OutputFormat.Simple)
        {
            foreach (var member in report.Members)
            {
                Console.WriteLine(string.Join(", ", CellsOf(member)));
            }

            return;
        }

        var table = Terminal.Table("NAME", "KIND", "LEADER", "BEHIND", "CONNECTED", "PEER URL", "CLIENT URLS", "ID")
            .Optional("ID", "BEHIND", "PEER URL");
        foreach (var member in report.Members)
        {
            var colour = new Style(member.IsConnected ? Color.Default : Color.Yellow);
            table.AddRow(CellsOf(member).Select(
                (cell, i) => i == ConnectedColumn ? new Text(cell, colour) : new Text(cell)));
        }

        Terminal.Output().Write(table);
        Console.WriteLine($"According to {report.Node}: {ChangeText.Voters(report)}.");
        if (report.ChangeInProgress)
        {
            Console.WriteLine("A membership change is in progress. Do not stop a node until it has ended.");
        }

        if (report.Members.Any(member => member.LeaderPriority is not (null or Node.NodeOptions.LeaderPriorityDefault)))
        {
            var priorities = report.Members.Select(
                member => $"{member.Name} {(member.LeaderPriority is { } known ? $"{known}" : "unknown")}");
            Console.WriteLine($"Leader priorities: {string.Join(", ", priorities)}.");
        }
    }

    private static string[] CellsOf(MemberReport member) =>
    [
        member.Name,
        KindOf(member),
        member.IsLeader ? "yes" : "no",
        member.EntriesBehind is { } behind ? ChangeText.Number(behind) : "-",
        member.IsConnected ? "yes" : "no",
        member.PeerUrl ?? "-",
        member.ClientUrls.Count > 0 ? string.Join(',', member.ClientUrls) : "-",
        member.Id,
    ];
}

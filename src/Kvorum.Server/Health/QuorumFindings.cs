using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Diagnoses the quorum: missing voters, the lack of a leader, and broken links.</summary>
internal static class QuorumFindings
{
    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        NodeCheckup[] silent = [.. checkup.Nodes.Where(node => !node.HasResponded)];

        // A node that does not respond is considered down, unless the cluster has a leader and other nodes are still
        // connected to the unresponsive node. Without a leader, an open connection does not show that the node works,
        // because a hung process keeps its connections open.
        var isLed = checkup.Responding.Any(node => node.Now.Leader is not null);
        NodeCheckup[] down = [.. silent.Where(node => !isLed || !checkup.IsConnectedToOthers(node))];
        NodeCheckup[] voteless = [.. checkup.Responding.Where(node => IsVoter(checkup, node) && !CanVote(node))];
        var voters = checkup.Membership?.Voters.Count() ?? 0;
        var quorum = checkup.Membership?.Quorum ?? 0;
        NodeCheckup[] missing = [.. down.Where(node => IsVoter(checkup, node)), .. voteless];
        var hasQuorum = voters - missing.Length >= quorum;
        if (!hasQuorum)
        {
            yield return NoQuorum(checkup, missing, voters, quorum);
        }

        foreach (var node in down.Where(node => hasQuorum || !missing.Contains(node)))
        {
            yield return Down(checkup, node, voters - missing.Length - quorum, isLed);
        }

        foreach (var node in silent.Except(down))
        {
            yield return new Finding(
                Severity.Weak, "not-reached",
                $"{Where(node)} does not respond, although other nodes are connected to it: {node.Now.Problem}. It is "
                    + "hung, or unreachable from this machine.",
                "Check its machine first: a paused or CPU-starved process keeps its connections. Then check its "
                    + "--advertise-client-urls and any firewalls.")
            {
                Nodes = [node.Name],
            };
        }

        if (Relayed(checkup) is { } relayed)
        {
            yield return relayed;
        }

        if (hasQuorum && checkup.Responding.All(node => node.IsLasting(report => report.Leader is null)))
        {
            yield return new Finding(
                Severity.Broken, Finding.NoLeader,
                "A quorum responds, but there is no leader: writes and reads cannot complete.",
                "An election takes about a second: run this again. If the problem persists, check that the nodes can "
                    + "reach each other's peer URLs. A new cluster elects its first leader only after all its nodes "
                    + "have connected.");
        }

        if (Leaderless(checkup) is { } leaderless)
        {
            yield return leaderless;
        }

        foreach (var finding in Links(checkup))
        {
            yield return finding;
        }
    }

    private static bool IsVoter(Checkup checkup, NodeCheckup node) =>
        checkup.MemberOf(node) is { Kind: "voter" or "leaving" };

    private static bool CanVote(NodeCheckup node) => node.Now is { MayVote: true, State: not "Stopped" };

    private static bool IsDisplaced(NodeCheckup node) =>
        node.Now.Problem?.StartsWith(NodeReport.AnotherNode, StringComparison.Ordinal) == true;

    private static Finding NoQuorum(Checkup checkup, NodeCheckup[] missing, int voters, int quorum)
    {
        var list = missing.Select(node => node.HasResponded
            ? $"{node.Name} is running but cannot vote ({node.Now.NoVoteReason ?? "see its log"})"
            : $"{Where(node)} does not respond ({node.Now.Problem})");
        var able = voters - missing.Length;
        var survivor = checkup.Responding.Where(node => IsVoter(checkup, node) && CanVote(node))
            .MaxBy(node => (node.Now.LastLogTerm, node.Now.LastLogIndex))?.Now;
        var effect = checkup.Responding.All(node => node.Now.IsOutdated || !CanVote(node))
            ? "Writes and reads fail"
            : "Writes fail, and only local reads work";
        var advice = StepToQuorum(checkup, missing, quorum - able) is { } step
            ? $"{step} Only if nodes are permanently lost: {Recovery(checkup, survivor)}"
            : "Waiting does not help: only a leader can readmit a voter that lost data. To recover, "
                + Recovery(checkup, survivor);
        return new Finding(
            Severity.Broken, "no-quorum",
            $"No quorum: {able} of {voters} voters available, {quorum} required. {effect}. {string.Join("; ", list)}.",
            AdviceIfMajorityMayServe(checkup) ?? advice)
        {
            Nodes = [.. missing.Select(node => node.Name)],
        };
    }

    /// <summary>
    /// Returns the advice for nodes that may only be excluded from a working cluster, which a recovery would replace.
    /// </summary>
    /// <returns>Null if nothing indicates such a cluster.</returns>
    private static string? AdviceIfMajorityMayServe(Checkup checkup)
    {
        var conflict = checkup.Responding.SelectMany(node => node.Now.SelfCheck?.Problems ?? [])
            .FirstOrDefault(problem => problem.Code is Finding.ForeignDirectory or "split-cluster" or "restore-waits");
        return conflict is not null
                ? $"Other nodes may still be serving. Resolve this first, and run this again: {conflict.What}"
            : checkup.Nodes.FirstOrDefault(IsDisplaced) is { } displaced
                ? $"Run this again with only the address of {Where(displaced)} in --endpoints: it may serve a later "
                    + "cluster. If that cluster is unrelated, see 'Loss of quorum' in docs/guide/backup.md."
            : null;
    }

    /// <summary>Returns advice on how to regain the quorum.</summary>
    /// <returns>Null if waiting cannot help: all voters are running and connected, but too few may vote.</returns>
    private static string? StepToQuorum(Checkup checkup, NodeCheckup[] missing, int needed)
    {
        string[] down =
            [.. missing.Where(node => !node.HasResponded || node.Now.State == "Stopped").Select(node => node.Name)];
        if (checkup.IsForming && missing.Any(node => node is { HasResponded: false, Now.Endpoint: null }))
        {
            return $"Start {string.Join(", ", down)}: a node with a new directory waits for all initial members. If "
                + "they are running, the logs say why they cannot connect, such as a wrong certificate or peer URL.";
        }

        if (down.Length > 0)
        {
            var names = (needed < down.Length ? $"{needed} of " : "") + string.Join(", ", down);
            return $"Restart {names} with the same data directory"
                + (needed <= down.Length ? "; no acknowledged write is lost." : ", and run this again.");
        }

        string[] voters = [.. checkup.Membership?.Voters ?? []];
        return missing.Any(node => node.Now.IsRepairing)
                ? "Keep all nodes running while the log is repaired, and run this again."
            : missing.All(node => node.IsLasting(
                report => !report.MayVote && voters.All(voter => report.Connected.GetValueOrDefault(voter))))
                ? null
            : "A node with a new directory first has to reach every other voter: check the peer URLs and the nodes' "
                + "logs, and run this again.";
    }

    /// <summary>Returns advice on how to recover from a permanent loss of the quorum.</summary>
    /// <param name="survivor">The available voter with the most up-to-date log; null if there is none.</param>
    private static string Recovery(Checkup checkup, NodeReport? survivor)
    {
        if (survivor is null)
        {
            return "stop all nodes, and restore a new cluster from a backup into new directories ('kvorum snapshot "
                + "restore FILE'), with an --initial-cluster of only the machines that exist."
                + (checkup.IsForming ? " If the cluster never had data, start it with that list instead." : "");
        }

        var force = $"stop all nodes, start {survivor.Name} once with --force-new-cluster, and add the others with "
            + "--join and empty data directories. Writes that only the lost nodes stored are lost.";
        return survivor.IsOutdated
            ? $"{force} {survivor.Name} holds its log up to entry {survivor.LastLogIndex}, but serves no reads or "
                + "backups before that."
            : $"{force} Or back up {survivor.Name} ('kvorum snapshot save FILE --local --endpoints URL') and restore "
                + "a new cluster from that ('kvorum snapshot restore FILE').";
    }

    private static Finding Down(Checkup checkup, NodeCheckup node, int spare, bool isLed)
    {
        if (checkup.Membership is not null && checkup.MemberOf(node) is null)
        {
            return new Finding(
                Severity.Advice, "no-member",
                $"{node.Name} does not respond and is not a member's address: {node.Now.Problem}.",
                "Remove it from --endpoints; 'kvorum member list' shows the members' addresses.");
        }

        var isVoter = IsVoter(checkup, node);
        var rest = !isVoter ? "It is a learner, so the cluster does not need it"
            : !isLed ? "The others form a majority"
            : spare <= 0 ? "The cluster is available but cannot tolerate another voter failure"
            : $"The cluster is available, and {spare} more may fail";
        var restart = IsDisplaced(node)
            ? "Check which data directory the node at its address uses: it may be one of an earlier cluster."
            : "Restart it with the same data directory; if it refuses, do what its log says.";
        return new Finding(
            isVoter ? Severity.Weak : Severity.Advice, "node-down",
            $"{Where(node)} does not respond: {node.Now.Problem}. {rest}.",
            isVoter
                ? $"{restart} If its data is lost, "
                    + "start it with an empty directory and --join URL in place of --initial-cluster. If its machine "
                    + $"is permanently lost, run 'kvorum member replace {node.Name} NEW --peer-url URL'."
                : $"Start it, or remove it with 'kvorum member remove {node.Name}'.")
        {
            Nodes = [node.Name],
        };
    }

    private static Finding? Relayed(Checkup checkup)
    {
        NodeCheckup[] nodes = [.. checkup.Responding.Where(node => node.Now.Via is not null)];
        return nodes is not [{ Now.Via: { } via }, ..] ? null : new Finding(
            Severity.Advice, "relayed",
            $"Running, but examined only through {via.Member}, without readiness, clock and sync times: "
                + $"{string.Join("; ", nodes.Select(node => $"{Where(node)}: {node.Now.Via?.Problem}"))}.",
            "Behind a forwarded port or a load balancer, this is expected. Otherwise check --advertise-client-urls "
                + "and any firewalls.")
        {
            Nodes = [.. nodes.Select(node => node.Name)],
        };
    }

    /// <summary>
    /// Finds voters that know no leader although there is one, as when connections stay open but drop messages.
    /// </summary>
    private static Finding? Leaderless(Checkup checkup)
    {
        string[] leaderless =
        [
            .. checkup.Responding.Where(node => IsVoter(checkup, node) && CanVote(node)
                && node.IsLasting(report => report.Leader is null)).Select(node => node.Name),
        ];
        return leaderless.Length > 0 && checkup.Responding.FirstOrDefault(node => node.Now.IsLeader) is { } leader
            ? new Finding(
                Severity.Weak, "no-leader-heard",
                $"{string.Join(", ", leaderless)}: no contact with the leader, {leader.Name}. Reads and writes sent "
                    + "there are refused.",
                "Something is dropping peer messages: check the network and its firewalls, or clear the lab's faults "
                    + "('kvorum lab heal').")
            {
                Nodes = leaderless,
            }
            : null;
    }

    /// <summary>Finds pairs of running nodes that are not connected to each other.</summary>
    private static IEnumerable<Finding> Links(Checkup checkup)
    {
        NodeCheckup[] responding = [.. checkup.Responding.OrderBy(node => node.Name, StringComparer.Ordinal)];
        for (var i = 0; i < responding.Length; i++)
        {
            foreach (var other in responding.Skip(i + 1))
            {
                if (IsCutOff(responding[i], other.Name) || IsCutOff(other, responding[i].Name))
                {
                    yield return new Finding(
                        Severity.Weak, "no-link",
                        $"{responding[i].Name} and {other.Name} are running but not connected to each other.",
                        "Check that each can reach the other's peer URL (see 'kvorum member list'), and check their "
                            + "logs for refused connections.")
                    {
                        Nodes = [responding[i].Name, other.Name],
                    };
                }
            }
        }
    }

    private static bool IsCutOff(NodeCheckup node, string other) =>
        node.IsLasting(report => report.Connected.TryGetValue(other, out var isConnected) && !isConnected);

    private static string Where(NodeCheckup node) =>
        node.Now.Name.Length > 0 && node.Now.Endpoint is { } url
            ? $"{node.Name} ({url.GetLeftPart(UriPartial.Authority)})"
            : node.Name;
}

using Kvorum.Server.Documents;

namespace Kvorum.Harness.Report;

/// <summary>Experiments in which nodes stop and come back.</summary>
internal static class LeaderExperiments
{
    /// <summary>How long writes run before and after a fault, so that they show in the timeline.</summary>
    private static readonly TimeSpan CalmTime = TimeSpan.FromSeconds(1);

    public static async Task LeaderStopsAsync(Trial trial)
    {
        var old = await trial.LeaderAsync().ConfigureAwait(false);
        var writer = trial.StartWriting();
        trial.RecordAction("Every node receives ten writes per second.");
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);

        var others = trial.Nodes.Where(node => node != old.Name).ToArray();
        var stoppedAt = trial.Now;
        await trial.StopAsync(old.Name).ConfigureAwait(false);
        var leader = await trial.LeaderAsync(others, above: old.Term).ConfigureAwait(false);
        var electedAt = trial.Now;
        trial.RecordAction($"{leader.Name} leads in term {leader.Term}.");
        trial.Expect(
            "The others elect a new leader, in a higher term.",
            Trial.Text($"{leader.Name} in term {leader.Term}, after {old.Name} in term {old.Term}"),
            leader.Name != old.Name && leader.Term > old.Term);
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);
        await writer.StopAsync().ConfigureAwait(false);

        var after = writer.Writes.Where(write => write.Begun > electedAt && write.Outcome is WriteOutcome.Acknowledged)
            .GroupBy(write => write.Node).ToDictionary(node => node.Key, node => node.Count(), StringComparer.Ordinal);
        trial.Expect(
            "Writes continue on every other node.",
            string.Join("; ", others.Select(node => $"{node}: {after.GetValueOrDefault(node)} acknowledged")),
            others.All(after.ContainsKey));
        trial.Figure("Time to a new leader", Trial.Seconds(electedAt - stoppedAt));
        trial.Figure("Longest write outage", Trial.Seconds(TestWriter.LongestGap(writer.Writes)));
        await trial.StartAsync(old.Name).ConfigureAwait(false);
        await History.ExpectOneAsync(trial, writer).ConfigureAwait(false);
    }

    public static async Task OldLeaderReturnsAsync(Trial trial)
    {
        var key = $"{trial.Prefix}colour";
        var old = await trial.LeaderAsync().ConfigureAwait(false);
        await RequireAsync(trial, old.Name, key, "blue").ConfigureAwait(false);
        await trial.StopAsync(old.Name).ConfigureAwait(false);
        var others = trial.Nodes.Where(node => node != old.Name).ToArray();
        var leader = await trial.LeaderAsync(others, above: old.Term).ConfigureAwait(false);
        await RequireAsync(trial, others[0], key, "red").ConfigureAwait(false);

        var startedAt = trial.Now;
        await trial.StartAsync(old.Name).ConfigureAwait(false);
        await trial.SettledAsync().ConfigureAwait(false);
        trial.Figure("Time to catch up", Trial.Seconds(trial.Now - startedAt));
        var value = await trial.Cluster.ReadAsync(old.Name, key, isLocal: true, trial.Cancel).ConfigureAwait(false);
        trial.Expect(
            $"{old.Name} has the value written while it was down: red.",
            value is null ? "nothing" : Trial.Names(value),
            value is ["red"]);
        await ExpectNoElectionAsync(trial, leader).ConfigureAwait(false);
    }

    public static async Task MajorityStopsAsync(Trial trial)
    {
        var leader = await trial.LeaderAsync().ConfigureAwait(false);
        var writer = trial.StartWriting();
        trial.RecordAction("Every node receives ten writes per second.");
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);

        // Stop as many followers as the cluster tolerates, and then the leader.
        var bearable = (trial.Nodes.Count - 1) / 2;
        var first = trial.Nodes.Where(node => node != leader.Name).Take(bearable).ToArray();
        await trial.StopAsync(first).ConfigureAwait(false);
        var withoutFirst = trial.Now;
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);
        var still = writer.Writes.Count(
            write => write.Begun > withoutFirst && write.Outcome is WriteOutcome.Acknowledged);
        trial.Expect(
            $"A majority remains without {Trial.Names(first)}, and writes continue.",
            Trial.Text($"{still} acknowledged"),
            still > 0);

        await trial.StopAsync(leader.Name).ConfigureAwait(false);
        var withoutMajority = trial.Now;
        var left = trial.Nodes.Except([leader.Name, .. first]).ToArray();
        var term = await ExpectNoQuorumAsync(trial, left).ConfigureAwait(false);
        await Task.Delay(Trial.QuietTime, trial.Cancel).ConfigureAwait(false);
        await writer.StopAsync().ConfigureAwait(false);
        ExpectRefusals(trial, left, [.. writer.Writes.Where(
            write => write.Begun > withoutMajority && left.Contains(write.Node))]);
        await ExpectCalmTermAsync(trial, left, term).ConfigureAwait(false);

        await trial.StartAsync([leader.Name, .. first]).ConfigureAwait(false);
        var startedAt = trial.Now;
        await trial.LeaderAsync().ConfigureAwait(false);
        trial.Figure("Time to a leader once all are back", Trial.Seconds(trial.Now - startedAt));
        await History.ExpectOneAsync(trial, writer).ConfigureAwait(false);
    }

    /// <summary>Expects every write to be promptly refused or reported as having an unknown outcome.</summary>
    /// <param name="writes">The writes sent to nodes without a quorum.</param>
    public static void ExpectRefusals(Trial trial, IEnumerable<string> nodes, IReadOnlyCollection<TestWrite> writes)
    {
        var acknowledged = writes.Count(write => write.Outcome is WriteOutcome.Acknowledged);
        var reasons = writes.Where(write => write.Outcome is not WriteOutcome.Acknowledged)
            .GroupBy(write => Short(write.Reason), StringComparer.Ordinal)
            .OrderByDescending(reason => reason.Count())
            .Select(reason => Trial.Text($"{reason.Count()} times “{reason.Key}”"));
        trial.Expect(
            $"{Trial.Names(nodes)}: no write is acknowledged, and each response gives the reason.",
            acknowledged > 0
                ? Trial.Text($"{acknowledged} of {writes.Count} were acknowledged")
                : writes.Count == 0 ? "nothing was written" : string.Join("; ", reasons),
            acknowledged == 0 && writes.Count > 0);
        var slowest = writes.Select(write => write.Ended - write.Begun).DefaultIfEmpty().Max();
        trial.Expect(
            $"Each response arrives within {Trial.Seconds(TestCluster.ResponseTimeout)}.",
            $"the slowest after {Trial.Seconds(slowest)}",
            slowest < TestCluster.ResponseTimeout && writes.Count > 0);
    }

    /// <summary>Waits long enough for an election to show, and expects the leader and term to be unchanged.</summary>
    public static async Task ExpectNoElectionAsync(Trial trial, NodeReport leader)
    {
        trial.RecordAction($"All nodes are watched for {Trial.Seconds(Trial.QuietTime)}.");
        await Task.Delay(Trial.QuietTime, trial.Cancel).ConfigureAwait(false);
        var reports = await trial.Watch.UntilAsync(_ => true, Trial.LeaderMax, trial.Cancel).ConfigureAwait(false)
            ?? throw await trial.EndedAsync("a response from every node").ConfigureAwait(false);
        trial.Expect(
            Trial.Text($"{leader.Name} still leads in term {leader.Term}: there was no new election."),
            string.Join("; ", reports.Values
                .GroupBy(report => $"{report.Leader ?? "nobody"} in term {report.Term}", StringComparer.Ordinal)
                .Select(picture => $"{Trial.Names(picture.Select(report => report.Name))}: {picture.Key}")),
            reports.Values.All(report => report.Leader == leader.Name && report.Term == leader.Term));
    }

    private static async Task RequireAsync(Trial trial, string node, string key, string value)
    {
        var response = await trial.Cluster.PutAsync(node, key, value, trial.Cancel).ConfigureAwait(false);
        trial.RecordAction($"A client writes {value} to {node}.");
        if (response.Outcome is not WriteOutcome.Acknowledged)
        {
            throw new TrialEndedException($"an acknowledged write on {node}", response.Reason);
        }
    }

    /// <returns>The highest term among the remaining nodes, once they have noticed the loss of quorum.</returns>
    private static async Task<ulong> ExpectNoQuorumAsync(Trial trial, string[] left)
    {
        await trial.Watch.UntilAsync(
            reports => left.All(node => !reports[node].HasQuorum && reports[node].Leader is null),
            Trial.LeaderMax,
            trial.Cancel).ConfigureAwait(false);
        var statuses = await Task.WhenAll(left.Select(
            node => trial.Cluster.StatusAsync(node, trial.Cancel))).ConfigureAwait(false);
        trial.Expect(
            $"{Trial.Names(left)}: has_quorum is False.",
            string.Join("; ", left.Zip(statuses, (node, status) => $"{node}: {status.HasQuorum}")),
            statuses.All(status => !status.HasQuorum));
        return statuses.Max(status => status.Term);
    }

    private static async Task ExpectCalmTermAsync(Trial trial, string[] left, ulong term)
    {
        var statuses = await Task.WhenAll(left.Select(
            node => trial.Cluster.StatusAsync(node, trial.Cancel))).ConfigureAwait(false);
        trial.Expect(
            Trial.Text($"Their term stays at {term} while they are isolated."),
            string.Join("; ", left.Zip(statuses, (node, status) => Trial.Text($"{node}: {status.Term}"))),
            statuses.All(status => status.Term <= term));
    }

    /// <summary>Returns an error message's first clause, which omits the details of the individual write.</summary>
    private static string Short(string reason)
    {
        var end = reason.AsSpan().IndexOfAny(".;:\n");
        return end > 0 ? reason[..end] : reason;
    }
}

using Kvorum.Server.Documents;

namespace Kvorum.Harness.Report;

/// <summary>Experiments in which the network is split and both sides are written to.</summary>
internal static class PartitionExperiments
{
    private static readonly TimeSpan CalmTime = TimeSpan.FromSeconds(1);

    /// <summary>The interval between writes to the leader that is being isolated.</summary>
    private static readonly TimeSpan HurryInterval = TimeSpan.FromMilliseconds(25);

    /// <summary>
    /// The number of uncommitted entries that the experiment waits for. It exceeds the number of entries that could
    /// already have been in flight when the partition began.
    /// </summary>
    private const int UncommittedMin = 4;

    public static async Task LeaderInMinorityAsync(Trial trial)
    {
        var old = await trial.LeaderAsync().ConfigureAwait(false);
        var minority = Side(trial, old.Name, (trial.Nodes.Count - 1) / 2);
        var majority = trial.Nodes.Except(minority).ToArray();
        var writer = trial.StartWriting();
        trial.RecordAction("Every node receives ten writes per second.");
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);

        await trial.PartitionAsync(minority, majority).ConfigureAwait(false);
        var splitAt = trial.Now;
        var leader = await trial.LeaderAsync(majority, above: old.Term).ConfigureAwait(false);
        trial.Figure("Time to a new leader", Trial.Seconds(trial.Now - splitAt));
        trial.RecordAction(Trial.Text($"{leader.Name} leads the majority in term {leader.Term}."));
        await WriteOnBothSidesAsync(trial, writer, minority, majority, splitAt).ConfigureAwait(false);
        trial.Figure("Longest write outage", Trial.Seconds(TestWriter.LongestGap(writer.Writes)));

        await trial.ReconnectAsync().ConfigureAwait(false);
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);
        await writer.StopAsync().ConfigureAwait(false);
        await History.ExpectOneAsync(trial, writer).ConfigureAwait(false);
        var now = await trial.LeaderAsync().ConfigureAwait(false);
        trial.Expect(
            $"{old.Name}, the old leader, is a follower.",
            Trial.Text($"{now.Name} leads in term {now.Term}"),
            now.Name != old.Name && now.Term >= leader.Term);
    }

    public static async Task LeaderInMajorityAsync(Trial trial)
    {
        var leader = await trial.LeaderAsync().ConfigureAwait(false);
        var majority = Side(trial, leader.Name, trial.Nodes.Count - ((trial.Nodes.Count - 1) / 2));
        var minority = trial.Nodes.Except(majority).ToArray();
        var writer = trial.StartWriting();
        trial.RecordAction("Every node receives ten writes per second.");
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);

        await trial.PartitionAsync(majority, minority).ConfigureAwait(false);
        var splitAt = trial.Now;

        // Wait long enough for the minority to attempt more than one election.
        await Task.Delay(Trial.QuietTime, trial.Cancel).ConfigureAwait(false);
        await WriteOnBothSidesAsync(trial, writer, minority, majority, splitAt).ConfigureAwait(false);
        trial.Figure("Longest write outage", Trial.Seconds(TestWriter.LongestGap(writer.Writes)));

        await trial.ReconnectAsync().ConfigureAwait(false);
        await LeaderExperiments.ExpectNoElectionAsync(trial, leader).ConfigureAwait(false);
        await writer.StopAsync().ConfigureAwait(false);
        await History.ExpectOneAsync(trial, writer).ConfigureAwait(false);
    }

    public static async Task UncommittedEntryAsync(Trial trial)
    {
        var old = await trial.LeaderAsync().ConfigureAwait(false);
        var others = trial.Nodes.Where(node => node != old.Name).ToArray();
        var writes = new List<IsolatedLeaderWrite>();
        trial.RecordAction($"{old.Name}, the leader, receives writes continuously.");
        await WriteUntilAsync(trial, old.Name, writes, isCutOff: false, Task.Delay(CalmTime, trial.Cancel))
            .ConfigureAwait(false);
        var split = trial.PartitionAsync([old.Name], others);
        await WriteUntilAsync(trial, old.Name, writes, isCutOff: false, split).ConfigureAwait(false);

        // An isolated leader soon steps down, so send the writes without waiting for responses.
        var tail = trial.Watch.UntilAsync(
            reports => UncommittedOf(reports[old.Name]) >= UncommittedMin, Trial.LeaderMax, trial.Cancel);
        await WriteUntilAsync(trial, old.Name, writes, isCutOff: true, tail).ConfigureAwait(false);
        var report = (await tail.ConfigureAwait(false))?[old.Name]
            ?? throw await trial.EndedAsync($"uncommitted entries on {old.Name}").ConfigureAwait(false);
        trial.RecordAction(
            $"The log of {old.Name} ends at {report.LastLogIndex}; its commit index is {report.CommitIndex}.");

        var leader = await trial.LeaderAsync(others, above: old.Term).ConfigureAwait(false);
        trial.RecordAction($"{leader.Name} leads the others in term {leader.Term}.");
        var kept = await trial.Cluster.PutAsync(others[0], KeptKey(trial), "yes", trial.Cancel).ConfigureAwait(false);
        trial.Expect(
            "The others accept a write meanwhile.",
            kept.Outcome is WriteOutcome.Acknowledged ? "acknowledged" : kept.Reason,
            kept.Outcome is WriteOutcome.Acknowledged);
        await ExpectDiscardAsync(trial, old.Name, UncommittedOf(report), writes).ConfigureAwait(false);
    }

    private static async Task WriteUntilAsync(
        Trial trial, string node, List<IsolatedLeaderWrite> writes, bool isCutOff, Task end)
    {
        while (!end.IsCompleted)
        {
            var item = $"w{writes.Count + 1}";
            var response = trial.Cluster.AppendAsync(node, LostKey(trial), item, idempotencyKey: null, trial.Cancel);
            writes.Add(new IsolatedLeaderWrite(item, isCutOff, response));
            await Task.Delay(HurryInterval, trial.Cancel).ConfigureAwait(false);
        }

        await end.ConfigureAwait(false);
    }

    private static string LostKey(Trial trial) => $"{trial.Prefix}lost";

    private static string KeptKey(Trial trial) => $"{trial.Prefix}kept";

    private static long UncommittedOf(NodeReport report) =>
        report.Problem is null ? (long)report.LastLogIndex - (long)report.CommitIndex : 0;

    /// <param name="uncommitted">How many entries the old leader had in its log beyond the committed ones.</param>
    private static async Task ExpectDiscardAsync(
        Trial trial, string old, long uncommitted, IReadOnlyCollection<IsolatedLeaderWrite> writes)
    {
        var responses = await Task.WhenAll(writes.Select(write => write.Answer)).ConfigureAwait(false);
        var acknowledged = writes.Zip(responses)
            .Where(write => write.Second.Outcome is WriteOutcome.Acknowledged).Select(write => write.First).ToArray();
        var late = acknowledged.Count(write => write.IsCutOff);
        trial.Expect(
            $"Once cut off, {old} acknowledges nothing.",
            Trial.Text($"{late} of {writes.Count(write => write.IsCutOff)} writes were acknowledged"),
            late == 0);

        await trial.ReconnectAsync().ConfigureAwait(false);
        await trial.SettledAsync().ConfigureAwait(false);
        var lists = await Task.WhenAll(trial.Nodes.Select(
            node => trial.Cluster.ReadAsync(node, LostKey(trial), isLocal: true, trial.Cancel))).ConfigureAwait(false);
        var left = lists[0] ?? [];

        // Count the uncommitted entries that were discarded. Entries that were in flight when the partition began may
        // have reached a majority and survived without being acknowledged, so subtract those entries.
        var gone = uncommitted - (left.Count - acknowledged.Length);
        trial.Expect(
            "After the partition heals, no node has these entries.",
            $"of {uncommitted} entries {Math.Max(0, gone)} are gone; all nodes have the same {left.Count} writes",
            gone > 0 && lists.All(list => (list ?? []).SequenceEqual(left)));
        trial.Expect(
            "Writes acknowledged before the partition are present.",
            Trial.Text($"{acknowledged.Count(write => left.Contains(write.Item))} of {acknowledged.Length}"),
            acknowledged.All(write => left.Contains(write.Item)));
        var kept = await trial.Cluster.ReadAsync(old, KeptKey(trial), isLocal: true, trial.Cancel)
            .ConfigureAwait(false);
        trial.Expect(
            $"{old} has what the others wrote meanwhile.", kept is ["yes"] ? "it has" : "it does not", kept is ["yes"]);
        trial.Figure("Discarded entries", Trial.Text($"{Math.Max(0, gone)}"));
    }

    /// <summary>
    /// Checks that only the majority side of the partition accepts writes. It stops the clients that write to the
    /// minority, and leaves those of the majority running.
    /// </summary>
    private static async Task WriteOnBothSidesAsync(
        Trial trial, TestWriter writer, string[] minority, string[] majority, TimeSpan splitAt)
    {
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);
        await writer.StopAsync(minority).ConfigureAwait(false);
        var writes = writer.Writes.Where(write => write.Begun > splitAt).ToArray();
        LeaderExperiments.ExpectRefusals(trial, minority, [.. writes.Where(write => minority.Contains(write.Node))]);
        var done = writes.Count(write => majority.Contains(write.Node) && write.Outcome is WriteOutcome.Acknowledged);
        trial.Expect(
            $"{Trial.Names(majority)}: writes continue.",
            Trial.Text($"{done} acknowledged during the partition"),
            done > 0);
    }

    /// <summary>Picks one side of a partition: <paramref name="count"/> nodes, including the given one.</summary>
    private static string[] Side(Trial trial, string node, int count) =>
        [.. trial.Nodes.Where(other => other != node).Take(count - 1).Append(node).Order(StringComparer.Ordinal)];

    /// <summary>A write that is sent to the leader around the time when the leader is isolated.</summary>
    /// <param name="IsCutOff">Whether the leader was already isolated when the write was sent.</param>
    private sealed record IsolatedLeaderWrite(string Item, bool IsCutOff, Task<WriteResponse> Answer);
}

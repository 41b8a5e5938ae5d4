using System.Diagnostics;
using System.Globalization;

namespace Kvorum.Harness.Report;

/// <summary>Experiments that inject no faults.</summary>
internal static class CalmExperiments
{
    /// <summary>The time allowed for followers to learn of a commit, which the next heartbeat carries.</summary>
    private static readonly TimeSpan SpreadMax = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The maximum number of attempts at measuring how far an action advances the nodes' Raft log indexes. The
    /// measurement is repeated after an election, because a new leader appends an entry of its own.
    /// </summary>
    private const int TriesMax = 3;

    private const int ReadsPerNode = 20;

    public static async Task OneLeaderAsync(Trial trial)
    {
        var begun = trial.Now;
        trial.RecordAction("All nodes are polled until they agree on the leader.");
        var leader = await trial.LeaderAsync().ConfigureAwait(false);
        trial.Figure("Time until all agreed", Trial.Seconds(trial.Now - begun));
        trial.RecordAction("The nodes are observed for a while.");
        var reports = await trial.Watch.UntilAsync(
            _ => trial.Now - begun >= Trial.QuietTime, 2 * Trial.QuietTime, trial.Cancel).ConfigureAwait(false)
            ?? throw await trial.EndedAsync("a response from every node").ConfigureAwait(false);
        var leaders = reports.Values.Where(report => report.IsLeader).Select(report => report.Name).ToArray();
        trial.Expect(
            "Exactly one node reports itself as leader.",
            leaders.Length == 0 ? "none" : Trial.Names(leaders),
            leaders.Length == 1);
        trial.Expect(
            "All nodes report the same leader.",
            string.Join("; ", reports.Select(node => $"{node.Key}: {node.Value.Leader ?? "none"}")),
            reports.Values.All(report => report.Leader is not null && report.Leader == leaders.FirstOrDefault()));
        trial.Expect(
            "All nodes are in the same term.",
            string.Join("; ", reports.Select(node => $"{node.Key}: {node.Value.Term}")),
            reports.Values.All(report => report.Term == reports.Values.First().Term && report.Term >= leader.Term));
    }

    public static async Task WritesRaiseTheLogAsync(Trial trial)
    {
        var key = $"{trial.Prefix}pets";
        var node = trial.Nodes[0];
        await ExpectRiseAsync(
            trial, 1, $"PUT [\"cat\"] on {node}", () => trial.Cluster.PutAsync(node, key, "cat", trial.Cancel))
            .ConfigureAwait(false);
        var other = trial.Nodes[^1];
        await ExpectRiseAsync(
            trial, 1, $"APPEND \"dog\" on {other}",
            () => trial.Cluster.AppendAsync(other, key, "dog", idempotencyKey: null, trial.Cancel))
            .ConfigureAwait(false);
    }

    public static async Task ReadsChangeNothingAsync(Trial trial)
    {
        var key = $"{trial.Prefix}pets";
        await trial.LeaderAsync().ConfigureAwait(false);
        await trial.Cluster.PutAsync(trial.Nodes[0], key, "cat", trial.Cancel).ConfigureAwait(false);
        await ExpectRiseAsync(trial, 0, $"{ReadsPerNode} reads on every node", async () =>
        {
            foreach (var node in trial.Nodes)
            {
                for (var i = 0; i < ReadsPerNode; i++)
                {
                    await trial.Cluster.ReadAsync(node, key, isLocal: false, trial.Cancel).ConfigureAwait(false);
                }
            }

            return new WriteResponse(WriteOutcome.Acknowledged, "");
        }).ConfigureAwait(false);
    }

    public static async Task ReadsAreNeverOlderAsync(Trial trial)
    {
        await trial.LeaderAsync().ConfigureAwait(false);
        var key = $"{trial.Prefix}number";
        var writer = trial.Nodes[0];
        var acknowledged = 0;
        using var over = new CancellationTokenSource();
        trial.RecordAction($"A client writes 1, 2, 3, … to {writer} while others read from the remaining nodes.");
        var readers = trial.Nodes.Skip(1).Select(ReadAsync).ToArray();
        for (var begun = trial.Now; trial.Now - begun < Trial.QuietTime;)
        {
            var number = (acknowledged + 1).ToString(CultureInfo.InvariantCulture);
            var response = await trial.Cluster.PutAsync(writer, key, number, trial.Cancel).ConfigureAwait(false);
            if (response.Outcome is not WriteOutcome.Acknowledged)
            {
                await over.CancelAsync().ConfigureAwait(false);
                await Task.WhenAll(readers).ConfigureAwait(false);
                throw new TrialEndedException($"an acknowledged write on {writer}", response.Reason);
            }

            Volatile.Write(ref acknowledged, acknowledged + 1);
        }

        await over.CancelAsync().ConfigureAwait(false);
        var read = await Task.WhenAll(readers).ConfigureAwait(false);
        var older = read.Select(reader => reader.Older).OfType<string>().ToArray();
        var count = read.Sum(reader => reader.Count);
        trial.Expect(
            "A read on any other node sees at least the last number acknowledged before it began.",
            older.Length > 0
                ? string.Join("; ", older)
                : Trial.Text($"true for all {count} reads, during {acknowledged} writes"),
            older.Length == 0 && count > 0);
        await ExpectSpreadAsync(trial).ConfigureAwait(false);

        async Task<(int Count, string? Older)> ReadAsync(string node)
        {
            var count = 0;
            string? older = null;
            while (!over.IsCancellationRequested)
            {
                var before = Volatile.Read(ref acknowledged);
                var list = await trial.Cluster.ReadAsync(node, key, isLocal: false, trial.Cancel).ConfigureAwait(false);
                var seen = list is [var text] ? int.Parse(text, CultureInfo.InvariantCulture) : 0;
                older ??= seen < before ? $"{node} read {seen} when {before} was acknowledged" : null;
                count++;
            }

            return (count, older);
        }
    }

    private static async Task ExpectSpreadAsync(Trial trial)
    {
        var begun = Stopwatch.StartNew();
        var equal = await trial.Watch.UntilAsync(
            reports => reports.Values.Select(report => report.CommitIndex).Distinct().Count() == 1,
            SpreadMax,
            trial.Cancel).ConfigureAwait(false);
        trial.Expect(
            $"Within {Trial.Seconds(SpreadMax)} the commit index is the same everywhere.",
            equal is null
                ? await trial.DescribeNodesAsync().ConfigureAwait(false)
                : Trial.Text($"{equal.Values.First().CommitIndex} on every node, after {Trial.Seconds(begun.Elapsed)}"),
            equal is not null);
    }

    /// <summary>
    /// Runs an action, and checks that it advances each of the Raft log indexes that every node reports by the given
    /// number of entries.
    /// </summary>
    private static async Task ExpectRiseAsync(Trial trial, ulong entries, string what, Func<Task<WriteResponse>> act)
    {
        for (var attempt = 1; ; attempt++)
        {
            await trial.LeaderAsync().ConfigureAwait(false);
            await trial.SettledAsync().ConfigureAwait(false);
            var before = await StatusAsync(trial).ConfigureAwait(false);
            trial.RecordAction($"{what}.");
            var response = await act().ConfigureAwait(false);
            if (response.Outcome is not WriteOutcome.Acknowledged)
            {
                throw new TrialEndedException($"{what}: done", response.Reason);
            }

            await trial.SettledAsync().ConfigureAwait(false);
            var after = await StatusAsync(trial).ConfigureAwait(false);
            var hasNewTerm = after.Values.Any(status => status.Term != before.Values.First().Term);
            if (hasNewTerm && attempt < TriesMax)
            {
                trial.RecordAction("A new leader appended an entry during the measurement; repeating it.");
                continue;
            }

            trial.Expect(
                entries == 0
                    ? $"{what}: no index changes on any node."
                    : $"{what}: each index rises by {entries} on every node.",
                string.Join("; ", trial.Nodes
                    .GroupBy(node => $"{before[node].Indexes} → {after[node].Indexes}", StringComparer.Ordinal)
                    .Select(group => $"{Trial.Names(group)}: {group.Key}")),
                trial.Nodes.All(node => after[node].IsAhead(before[node], entries)));
            return;
        }
    }

    private static async Task<Dictionary<string, AdminStatus>> StatusAsync(Trial trial)
    {
        var statuses = await Task.WhenAll(trial.Nodes.Select(
            node => trial.Cluster.StatusAsync(node, trial.Cancel))).ConfigureAwait(false);
        return trial.Nodes.Zip(statuses).ToDictionary(pair => pair.First, pair => pair.Second, StringComparer.Ordinal);
    }
}

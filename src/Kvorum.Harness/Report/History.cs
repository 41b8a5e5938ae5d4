namespace Kvorum.Harness.Report;

/// <summary>Checks which of an experiment's writes each node has at the end.</summary>
internal static class History
{
    /// <summary>
    /// Waits until all nodes have the same state. Then expects each node to have every acknowledged write exactly once,
    /// and no refused write.
    /// </summary>
    public static async Task ExpectOneAsync(Trial trial, TestWriter writer)
    {
        await trial.SettledAsync().ConfigureAwait(false);
        var found = new Dictionary<string, string[]>(StringComparer.Ordinal);
        foreach (var node in trial.Nodes)
        {
            var lists = new List<string>();
            foreach (var key in writer.Keys)
            {
                lists.AddRange(
                    await trial.Cluster.ReadAsync(node, key, isLocal: true, trial.Cancel).ConfigureAwait(false) ?? []);
            }

            found[node] = [.. lists];
        }

        foreach (var expectation in Judge(writer.Writes, found))
        {
            trial.Expect(expectation.Expected, expectation.Seen, expectation.IsMet);
        }

        var acknowledged = ItemsOf(writer.Writes, WriteOutcome.Acknowledged);
        var refused = ItemsOf(writer.Writes, WriteOutcome.Refused);
        var unknown = ItemsOf(writer.Writes, WriteOutcome.Unknown);
        var effective = found.Values.First().Count(unknown.Contains);
        trial.Figure(
            Trial.WritesFigure,
            Trial.Text($"{acknowledged.Count} acknowledged, {refused.Count} refused, {unknown.Count} unknown")
            + (unknown.Count == 0 ? "" : Trial.Text($", of which {effective} took effect")));
    }

    /// <param name="found">
    /// For each node's name, the written values found in that node's local copy of the data, in order.
    /// </param>
    public static IEnumerable<Expectation> Judge(
        IReadOnlyList<TestWrite> writes, IReadOnlyDictionary<string, string[]> found)
    {
        var first = found.Values.First();
        var different = found.Where(node => !node.Value.SequenceEqual(first)).Select(node => node.Key).ToArray();
        yield return new Expectation(
            "All nodes have the same history.",
            different.Length == 0
                ? Trial.Text($"the same {first.Length} writes in the same order on {found.Count} nodes")
                : $"{Trial.Names(different)} differ from {found.First().Key}",
            different.Length == 0);

        var acknowledged = ItemsOf(writes, WriteOutcome.Acknowledged);
        var missing = new List<string>();
        var twice = new List<string>();
        foreach (var (node, items) in found)
        {
            var times = items.CountBy(item => item).ToDictionary(StringComparer.Ordinal);
            missing.AddRange(acknowledged.Where(item => !times.ContainsKey(item)).Select(item => $"{item} on {node}"));
            twice.AddRange(times.Where(item => item.Value > 1).Select(item => $"{item.Key} on {node}"));
        }

        yield return new Expectation(
            "No acknowledged write is missing.",
            missing.Count == 0
                ? Trial.Text($"all {acknowledged.Count} are present on every node")
                : $"missing: {Some(missing)}",
            missing.Count == 0 && acknowledged.Count > 0);
        yield return new Expectation(
            "No write took effect twice.",
            twice.Count == 0 ? "each appears once" : $"twice: {Some(twice)}",
            twice.Count == 0);

        var refused = ItemsOf(writes, WriteOutcome.Refused);
        var done = found.Values.SelectMany(items => items).Where(refused.Contains).Distinct().ToArray();
        yield return new Expectation(
            "No refused write took effect.",
            done.Length == 0 ? Trial.Text($"none of {refused.Count} is present") : $"there: {Some(done)}",
            done.Length == 0);
    }

    private static HashSet<string> ItemsOf(IEnumerable<TestWrite> writes, WriteOutcome outcome) =>
        writes.Where(write => write.Outcome == outcome).Select(write => write.Item).ToHashSet(StringComparer.Ordinal);

    private static string Some(IReadOnlyCollection<string> items)
    {
        const int ShownMax = 5;
        var more = items.Count > ShownMax ? $" and {items.Count - ShownMax} more" : "";
        return string.Join(", ", items.Take(ShownMax)) + more;
    }
}

using Kvorum.Simulator;

namespace Kvorum.Harness.Verify;

/// <summary>Runs the simulator's checkers on the operations and watch events of a round.</summary>
internal static class HistoryCheck
{
    private const int WatchClient = 99;

    /// <summary>
    /// Adds the watch events to a history, as one operation per revision. An event for a key under the round's prefix
    /// becomes a read, so that the checkers compare it with the clients' writes. Any other event becomes a write, so
    /// that its revision has a known writer.
    /// </summary>
    public static IReadOnlyList<Operation> WithEvents(
        IReadOnlyList<Operation> history, IEnumerable<WatchEvent> events, string prefix)
    {
        var end = 1 + history.Select(one => one.Returned == long.MaxValue ? one.Invoked : one.Returned).Append(0).Max();
        return [.. history, .. events.GroupBy(change => change.Revision).Select((changes, i) =>
        {
            var isForeign = !changes.First().Key.StartsWith(prefix, StringComparison.Ordinal);
            var steps = changes.Select(change => isForeign
                ? new Step(StepKind.Write, change.Key, $"r{change.Revision}", null)
                : new Step(
                    StepKind.Read, change.Key, null, new(change.Value, change.Value is null ? 0 : change.Revision, 0)));
            return new Operation(
                history.Count + i, WatchClient, end, end + 1, OperationOutcome.Done, changes.Key, isForeign,
                IsLocal: true, Succeeded: true, [.. steps]);
        })];
    }

    /// <summary>Runs all checkers on a history from <see cref="WithEvents"/>, and returns the worst verdict.</summary>
    /// <param name="revision">The last revision of the previous round.</param>
    public static Verdict Run(IReadOnlyList<Operation> history, long revision)
    {
        IHistoryChecker[] checkers =
        [
            new TotalOrderChecker(revision), new LinearizabilityChecker(), new AppendChecker(), new ListAppendChecker(),
        ];
        var verdicts = checkers.Select(checker => checker.Check(history)).Append(FindMissingEvent(history)).ToList();
        return verdicts.Find(verdict => verdict.Kind is VerdictKind.Violation)
            ?? verdicts.Find(verdict => verdict.Kind is VerdictKind.Undecided)
            ?? verdicts[0];
    }

    private static Verdict FindMissingEvent(IReadOnlyList<Operation> history)
    {
        var events = history.Where(one => one.Client == WatchClient)
            .SelectMany(one => one.Steps, (one, step) => (one.Revision, step.Key))
            .ToHashSet();
        var missing =
            from one in history
            where one is { Outcome: OperationOutcome.Done, Succeeded: true }
            from step in one.Steps
            where step is { Kind: StepKind.Write or StepKind.Append } or { Kind: StepKind.Delete, Seen.Length: > 0 }
            where !events.Contains((one.Revision, step.Key))
            select new Verdict(
                "watch", VerdictKind.Violation, "missing event",
                $"No watch saw operation {one.Number} change {step.Key} at revision {one.Revision}.", [one.Number]);
        return missing.FirstOrDefault(Verdict.Valid("watch"));
    }
}

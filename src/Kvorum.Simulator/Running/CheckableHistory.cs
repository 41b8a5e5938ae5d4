namespace Kvorum.Simulator;

/// <summary>
/// Prepares a history for the checkers, which understand only reads and writes of keys. Steps of any other kind are
/// removed from each operation, but the operation itself stays, with its revision and times.
/// </summary>
internal static class CheckableHistory
{
    /// <summary>Appends the deletes caused by expired or revoked leases to a history.</summary>
    public static IReadOnlyList<Operation> WithEnds(IReadOnlyList<Operation> history, IReadOnlyList<Operation> ends) =>
        [.. history, .. ends.Select((end, place) => end with { Number = history.Count + place })];

    public static IReadOnlyList<Operation> Of(IReadOnlyList<Operation> history) =>
        [.. history.Select(operation => operation.Steps.All(IsCheckable)
            ? operation
            : operation with { Steps = [.. operation.Steps.Where(IsCheckable)] })];

    private static bool IsCheckable(Step step) => step.Kind <= StepKind.CompareValue;
}

namespace Kvorum.Simulator;

/// <summary>
/// Elle's list-append check (Kingsbury and Alvaro, 2020). It infers the version order from the lists that were read,
/// builds a dependency graph of the operations, and reports a cycle as a named anomaly (Adya, 1999).
/// </summary>
/// <remarks>
/// It uses only list contents and times, not reported lengths or revisions. Keys that may have been overwritten or
/// deleted are skipped, and local reads get no real-time edges. An operation of unknown outcome counts if a read saw
/// one of its items.
/// </remarks>
public sealed class ListAppendChecker : IHistoryChecker
{
    internal const string Name = "list append";

    public Verdict Check(IReadOnlyList<Operation> history)
    {
        var lists = new ListHistory(history);
        if (lists.FindViolation() is { } violation)
        {
            return violation;
        }

        var graph = DependencyGraph.Of(lists);
        return new CycleFinder(lists, graph).FindViolation() ?? Verdict.Valid(Name);
    }
}

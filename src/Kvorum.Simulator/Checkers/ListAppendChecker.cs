namespace Kvorum.Simulator;

/// <summary>
/// Implements the list-append check of Elle (Kingsbury and Alvaro, 2020). It infers the order of versions from the
/// lists that were read, builds a dependency graph of the operations, and reports any cycle under the name of its
/// anomaly (Adya, 1999).
/// </summary>
/// <remarks>
/// The check uses only list contents and operation times, not the reported lengths or revisions. It skips keys that may
/// have been overwritten or deleted. Local reads, which may be stale, get no real-time edges in the graph. An operation
/// with an unknown outcome is treated as applied if some read returned an item that it appended.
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

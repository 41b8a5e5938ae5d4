namespace Kvorum.Simulator;

/// <summary>
/// Checks the order that the responses' revisions define: each change has its own revision, revisions respect real
/// time, and a replay in revision order reproduces every response. This checks strict serializability of transactions
/// at about the cost of a sort.
/// </summary>
/// <remarks>
/// For each revision that no response claims, the checker searches for an operation of unknown outcome that created it.
/// A write whose response has no revision is treated as having an unknown outcome, and a read without a revision is
/// ignored. Comparisons use the state before their operation. Reads are checked by value, and appends by length.
/// </remarks>
/// <param name="emptyRevision">The revision of an empty store.</param>
/// <param name="attemptsMax">How many placements of operations of unknown outcome to try before giving up.</param>
public sealed class TotalOrderChecker(long emptyRevision = 1, int attemptsMax = 100_000) : IHistoryChecker
{
    internal const string Name = "total order";

    public Verdict Check(IReadOnlyList<Operation> history)
    {
        var order = new TotalOrder(history, emptyRevision);
        return order.FindReusedRevision()
            ?? order.FindStale()
            ?? new TotalOrderEvidence(order).FindContradiction()
            ?? order.FindLostRevision()
            ?? new TotalOrderReplay(order, attemptsMax).Run();
    }
}

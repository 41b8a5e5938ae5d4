using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>Whether an operation changed the state, as far as its steps and its response show.</summary>
internal enum ChangeKind : byte
{
    /// <summary>
    /// No change is known: the operation is a read, its comparison failed, or its revision is unknown.
    /// </summary>
    None = 0,

    /// <summary>The operation only deletes, so it changed the state only if a key existed.</summary>
    Maybe = 1,

    /// <summary>The operation wrote or appended.</summary>
    Sure = 2,
}

/// <summary>
/// A history of operations sorted by revision, with the checks that can be made without replaying the operations.
/// </summary>
internal sealed class TotalOrder
{
    private readonly long[] _floors;

    public TotalOrder(IReadOnlyList<Operation> history, long emptyRevision)
    {
        EmptyRevision = emptyRevision;
        Compiled = new CompiledHistory(history);
        Changes = new ChangeKind[history.Count];
        var placed = new List<int>(history.Count);
        var unknown = new List<int>();
        for (var i = 0; i < history.Count; i++)
        {
            var operation = history[i];
            var change = ChangeOf(Compiled.Steps(i));
            if (operation.Outcome == OperationOutcome.Done && operation.Revision > 0)
            {
                Changes[i] = operation.Succeeded ? change : ChangeKind.None;
                placed.Add(i);
            }
            else if (operation.Outcome != OperationOutcome.NoEffect && change != ChangeKind.None
                && (operation.Succeeded || operation.Outcome == OperationOutcome.Unknown))
            {
                unknown.Add(i);
            }
        }

        Placed = SortBy(placed, i => history[i].Revision);
        Unknown = SortBy(unknown, i => history[i].Invoked);
        LastRevision = Placed.Length == 0 ? emptyRevision : Math.Max(emptyRevision, history[Placed[^1]].Revision);
        _floors = Sweep();
    }

    public long EmptyRevision { get; }

    public long LastRevision { get; }

    public CompiledHistory Compiled { get; }

    public ChangeKind[] Changes { get; }

    /// <summary>The operations with a known revision, in revision order.</summary>
    public int[] Placed { get; }

    /// <summary>The writes that may have taken effect at an unknown revision, in invocation order.</summary>
    public int[] Unknown { get; }

    public Operation this[int index] => Compiled.Operations[index];

    /// <summary>
    /// The highest revision that any response had reported before the operation was invoked. Local reads, which may be
    /// stale, are ignored.
    /// </summary>
    public long Floor(int index) => _floors[index];

    public Verdict Violation(string anomaly, string explanation, params int[] indexes) =>
        new(TotalOrderChecker.Name, VerdictKind.Violation, anomaly, explanation,
            [.. indexes.Select(index => this[index].Number)]);

    /// <summary>Finds two writes that report the same revision, or a revision below the lowest possible one.</summary>
    public Verdict? FindReusedRevision()
    {
        var previous = -1;
        foreach (var index in Placed)
        {
            var lowest = EmptyRevision + (Changes[index] == ChangeKind.Sure ? 1 : 0);
            if (this[index].Revision < lowest)
            {
                return Violation("impossible revision", string.Create(CultureInfo.InvariantCulture,
                    $"{Show(index)} returned revision {this[index].Revision}, but the lowest possible is {lowest}."),
                    index);
            }

            if (Changes[index] != ChangeKind.Sure)
            {
                continue;
            }

            if (previous >= 0 && this[previous].Revision == this[index].Revision)
            {
                return Violation("reused revision", string.Create(CultureInfo.InvariantCulture,
                    $"{Show(previous)} and {Show(index)} both claim revision {this[index].Revision}; each change has "
                    + $"its own."), index, previous);
            }

            previous = index;
        }

        return null;
    }

    /// <summary>
    /// Finds a violation of real-time order: an operation that was invoked after another had returned, but whose
    /// revision orders it first.
    /// </summary>
    public Verdict? FindStale()
    {
        foreach (var index in Placed)
        {
            var isChange = Changes[index] == ChangeKind.Sure;
            var revision = this[index].Revision;
            if (this[index].IsLocal || revision > Floor(index) || (!isChange && revision == Floor(index)))
            {
                continue;
            }

            var witness = Array.Find(Placed, other => !this[other].IsLocal && this[other].Revision == Floor(index)
                && this[other].Returned < this[index].Invoked);
            return Violation(isChange ? "stale write" : "stale read", string.Create(CultureInfo.InvariantCulture,
                $"{Show(index)} took effect at revision {revision}, but {Show(witness)} had returned revision "
                + $"{Floor(index)} before it was invoked."), index, witness);
        }

        return null;
    }

    /// <summary>
    /// Counts the revisions that no response reported as its own change. Each must come from a write of unknown
    /// outcome, so it is a violation if there are fewer such writes.
    /// </summary>
    public Verdict? FindLostRevision()
    {
        var claimed = 0L;
        var previous = 0L;
        foreach (var index in Placed)
        {
            var revision = this[index].Revision;
            if (Changes[index] != ChangeKind.None && revision != previous && revision > EmptyRevision)
            {
                claimed++;
                previous = revision;
            }
        }

        var missing = LastRevision - EmptyRevision - claimed;
        return missing <= Unknown.Length ? null : Violation("lost revision", string.Create(
            CultureInfo.InvariantCulture,
            $"Up to revision {LastRevision} there are {missing} changes that no response accounts for, but only "
            + $"{Unknown.Length} writes have an unknown outcome."), Placed[^1]);
    }

    /// <summary>Formats an operation's number, client and steps for a message.</summary>
    public string Show(int index) => OperationText.Show(this[index]);

    private static ChangeKind ChangeOf(ReadOnlySpan<CompiledStep> steps)
    {
        var change = ChangeKind.None;
        foreach (var step in steps)
        {
            if (step.Kind is StepKind.Write or StepKind.Append)
            {
                return ChangeKind.Sure;
            }

            change = step.Kind == StepKind.Delete ? ChangeKind.Maybe : change;
        }

        return change;
    }

    /// <summary>
    /// Sorts operation indexes by a key. Ties are ordered by index, because Array.Sort is not stable.
    /// </summary>
    private static int[] SortBy(List<int> indexes, Func<int, long> key)
    {
        var sorted = indexes.ToArray();
        var keys = new long[sorted.Length];
        var isSorted = true;
        for (var i = 0; i < keys.Length; i++)
        {
            keys[i] = key(sorted[i]);
            isSorted &= i == 0 || keys[i] >= keys[i - 1];
        }

        if (isSorted)
        {
            return sorted;
        }

        Array.Sort(keys, sorted);
        for (var first = 0; first < keys.Length;)
        {
            var next = first + 1;
            while (next < keys.Length && keys[next] == keys[first])
            {
                next++;
            }

            Array.Sort(sorted, first, next - first);
            first = next;
        }

        return sorted;
    }

    private long[] Sweep()
    {
        var floors = new long[Changes.Length];
        var fresh = Placed.Where(index => !this[index].IsLocal).ToList();
        var byReturn = SortBy(fresh, index => this[index].Returned);
        var highest = 0L;
        var returned = 0;
        foreach (var index in SortBy(fresh, index => this[index].Invoked))
        {
            while (returned < byReturn.Length && this[byReturn[returned]].Returned < this[index].Invoked)
            {
                highest = Math.Max(highest, this[byReturn[returned++]].Revision);
            }

            floors[index] = highest;
        }

        return floors;
    }
}

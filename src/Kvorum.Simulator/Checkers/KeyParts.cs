namespace Kvorum.Simulator;

/// <summary>Groups the operations of a <see cref="TotalOrder"/> by the keys that they touch.</summary>
internal sealed class KeyParts
{
    private readonly TotalOrder _order;
    private readonly List<(int Place, KeyOperation Part)>[] _placed;
    private readonly List<(int Place, KeyOperation Part)>[] _unknown;

    public KeyParts(TotalOrder order)
    {
        _order = order;
        _placed = new List<(int Place, KeyOperation Part)>[order.Compiled.KeyCount];
        _unknown = new List<(int Place, KeyOperation Part)>[order.Compiled.KeyCount];
        for (var key = 0; key < _placed.Length; key++)
        {
            _placed[key] = [];
            _unknown[key] = [];
        }

        if (order.Unknown.Length == 0)
        {
            return;
        }

        // Among operations with the same revision, put the write first, because the others observed its result.
        var sorted = order.Placed.OrderBy(index => order[index].Revision)
            .ThenByDescending(index => order.Changes[index])
            .ToArray();
        for (var i = 0; i < sorted.Length; i++)
        {
            // If two deletes report the same revision, either of them may have created that revision. Their order is
            // then unknown, so ignore any reads in those operations.
            var isAmbiguous = order.Changes[sorted[i]] == ChangeKind.Maybe
                && (IsSameDelete(sorted, i, i - 1) || IsSameDelete(sorted, i, i + 1));
            Split(sorted[i], _placed, step => !isAmbiguous || step.Kind == StepKind.Delete);
        }

        foreach (var index in order.Unknown)
        {
            Split(index, _unknown, _ => true);
        }
    }

    /// <summary>The key's operations that have a known revision, in revision order.</summary>
    public List<(int Place, KeyOperation Part)> Placed(int key) => _placed[key];

    /// <summary>The operations of unknown outcome that may have touched the key.</summary>
    public List<(int Place, KeyOperation Part)> Unknown(int key) => _unknown[key];

    /// <summary>Returns the position of the key's first operation with this revision or a higher one.</summary>
    public int EventAt(int key, long revision) => EventAt(_placed[key], revision);

    /// <summary>
    /// Whether an operation of unknown outcome could have been applied at this revision without contradicting any later
    /// response for its keys.
    /// </summary>
    /// <param name="valueOf">Returns a key's value just before the revision.</param>
    public bool GoesUnnoticed(int index, long revision, Func<int, int> valueOf)
    {
        foreach (var step in _order.Compiled.Steps(index))
        {
            var part = _unknown[step.Key].Find(unknown => unknown.Place == index).Part;
            if (!part.TryApply(_order.Compiled.Values, valueOf(step.Key), out var value)
                || !IsUnnoticed(_placed[step.Key], revision, value))
            {
                return false;
            }
        }

        return true;
    }

    private bool IsUnnoticed(List<(int Place, KeyOperation Part)> events, long revision, int value)
    {
        for (var at = EventAt(events, revision); at < events.Count; at++)
        {
            var part = events[at].Part;
            if (!part.TryApply(_order.Compiled.Values, value, out value))
            {
                return false;
            }

            if (part.Operation.Succeeded && part.Steps[0].Kind is StepKind.Write or StepKind.Delete)
            {
                return true;
            }
        }

        return true;
    }

    private int EventAt(List<(int Place, KeyOperation Part)> events, long revision)
    {
        var low = 0;
        var high = events.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_order[events[middle].Place].Revision < revision)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    private bool IsSameDelete(int[] sorted, int at, int other) =>
        other >= 0 && other < sorted.Length && _order.Changes[sorted[other]] == ChangeKind.Maybe
        && _order[sorted[other]].Revision == _order[sorted[at]].Revision;

    private void Split(int index, List<(int Place, KeyOperation Part)>[] keys, Func<CompiledStep, bool> counts)
    {
        var steps = _order.Compiled.Steps(index).ToArray().Where(counts).ToArray();
        var compared = steps.Where(step => step.Kind == StepKind.CompareValue).Select(step => step.Key).Distinct();
        var comparesOneKey = compared.Count() == 1;
        foreach (var group in steps.GroupBy(step => step.Key))
        {
            CompiledStep[] own = [.. group];
            var checksFailure = comparesOneKey && own.Any(step => step.Kind == StepKind.CompareValue);
            keys[group.Key].Add((index, new KeyOperation(_order[index], own, 0, checksFailure)));
        }
    }
}

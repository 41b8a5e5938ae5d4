using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// Checks the operations on append-only lists. The item of an acknowledged append must appear exactly once in every
/// list read that is long enough, at the position that the append's response reported. Every list that is read from a
/// key must be a prefix of the longest list read from that key.
/// </summary>
/// <remarks>
/// A key that may have been overwritten or deleted is checked only for duplicate and refused items. Local reads are
/// checked for their content, but not for freshness.
/// </remarks>
public sealed class AppendChecker : IHistoryChecker
{
    internal const string Name = "append";

    public Verdict Check(IReadOnlyList<Operation> history)
    {
        var order = new List<string>();
        var keys = new Dictionary<string, AppendKey>(StringComparer.Ordinal);
        foreach (var operation in history)
        {
            foreach (var step in operation.Steps)
            {
                if (!keys.TryGetValue(step.Key, out var key))
                {
                    key = new AppendKey(step.Key);
                    keys.Add(step.Key, key);
                    order.Add(step.Key);
                }

                key.Add(operation, step);
            }
        }

        foreach (var key in order)
        {
            if (keys[key].FindViolation() is { } violation)
            {
                return violation;
            }
        }

        return Verdict.Valid(Name);
    }
}

/// <summary>Collects and checks the appends and reads of one key.</summary>
internal sealed class AppendKey(string key)
{
    private readonly Dictionary<string, AppendedItem> _items = new(StringComparer.Ordinal);
    private readonly List<AppendedItem> _appends = [];
    private readonly List<ListRead> _reads = [];
    private bool _isOverwritten;
    private Operation? _noList;

    public void Add(Operation operation, Step step)
    {
        var isDone = operation.Outcome == OperationOutcome.Done;
        var mayChange = operation.Outcome == OperationOutcome.Unknown || (isDone && operation.Succeeded);
        switch (step.Kind)
        {
            case StepKind.Append:
                var item = new AppendedItem(
                    operation, step.Argument ?? "", mayChange, isDone && mayChange, step.Seen?.Length ?? 0);
                _appends.Add(item);
                _items.TryAdd(item.Text, item);
                break;
            case StepKind.Write or StepKind.Delete:
                _isOverwritten |= mayChange;
                break;
            case StepKind.Read when isDone && step.Seen is { } seen:
                var items = new List<string>();
                if (seen.Value is null || ListText.TryParse(seen.Value, items))
                {
                    _reads.Add(new ListRead(operation, items));
                }
                else
                {
                    _noList ??= operation;
                }

                break;
        }
    }

    public Verdict? FindViolation()
    {
        if (_noList is not null && !_isOverwritten)
        {
            return Violation("invented item", _noList, "found a value that appends cannot have produced");
        }

        return FindWrongItem() ?? (_isOverwritten ? null : FindWrongOrder() ?? FindWrongPosition() ?? FindLate());
    }

    private Verdict? FindWrongItem()
    {
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var read in _reads)
        {
            seen.Clear();
            foreach (var text in read.Items)
            {
                if (!_items.TryGetValue(text, out var item))
                {
                    if (!_isOverwritten)
                    {
                        return Violation("invented item", read.Operation, $"found {text}, which nobody appended");
                    }
                }
                else if (!item.MayHaveEffect)
                {
                    return Violation("effect of a refused append", read.Operation,
                        $"found {text}, but {OperationText.Show(item.Operation)} had no effect", item.Operation);
                }

                if (!seen.Add(text))
                {
                    return Violation("duplicate", read.Operation, $"found {text} twice");
                }
            }
        }

        return null;
    }

    private Verdict? FindWrongOrder()
    {
        var longest = Longest();
        foreach (var read in _reads)
        {
            for (var i = 0; i < read.Items.Count; i++)
            {
                // The longest list is not null, because there is at least one read.
                if (read.Items[i] != longest!.Items[i])
                {
                    return Violation("incompatible order", read.Operation, string.Create(
                        CultureInfo.InvariantCulture,
                        $"found {read.Items[i]} at position {i}, where {OperationText.Show(longest.Operation)} found "
                        + $"{longest.Items[i]}"), longest.Operation);
                }
            }
        }

        return null;
    }

    /// <summary>
    /// Checks the positions of acknowledged appends against the longest list and against one another.
    /// </summary>
    private Verdict? FindWrongPosition()
    {
        var list = Longest();
        var indexes = new Dictionary<long, AppendedItem>();
        for (var i = 0; list is not null && i < list.Items.Count; i++)
        {
            indexes.Add(i + 1, _items[list.Items[i]]);
        }

        foreach (var item in _appends)
        {
            if (!item.IsAcknowledged || item.Length == 0)
            {
                continue;
            }

            if (!indexes.TryAdd(item.Length, item) && indexes[item.Length] != item)
            {
                var other = indexes[item.Length];
                return list is not null && item.Length <= list.Items.Count && !list.Items.Contains(item.Text)
                    ? Violation("lost append", item.Operation, string.Create(
                        CultureInfo.InvariantCulture,
                        $"was acknowledged with length {item.Length}, but {OperationText.Show(list.Operation)} found "
                        + $"{other.Text} there"), list.Operation)
                    : Violation("wrong length", item.Operation, string.Create(
                        CultureInfo.InvariantCulture,
                        $"was acknowledged with length {item.Length}, but that position belongs to "
                        + $"{OperationText.Show(other.Operation)}"), other.Operation);
            }
        }

        foreach (var (index, item) in indexes.OrderBy(index => index.Key))
        {
            if (item.IsAcknowledged && item.Length > 0 && item.Length != index)
            {
                return Violation("wrong length", item.Operation, string.Create(
                    CultureInfo.InvariantCulture,
                    $"was acknowledged with length {item.Length}, but is at position {index - 1}"));
            }
        }

        return FindHole(indexes);
    }

    /// <summary>
    /// Checks that each list position whose item was never observed can be explained by an append whose position is
    /// unknown. Such an append must have been invoked before the first response that showed the position to be
    /// occupied. That deadline never decreases from one position to the next, so it is enough to assign the appends to
    /// positions greedily, in invocation order.
    /// </summary>
    private Verdict? FindHole(Dictionary<long, AppendedItem> indexes)
    {
        var last = indexes.Count == 0 ? 0 : indexes.Keys.Max();
        var holders = new HashSet<AppendedItem>(indexes.Values);
        var free = new Queue<AppendedItem>(_appends
            .Where(item => item.MayHaveEffect && !holders.Contains(item) && (!item.IsAcknowledged || item.Length == 0))
            .OrderBy(item => item.Operation.Invoked));
        var witnesses = _appends.Where(item => item.IsAcknowledged && item.Length > 0)
            .Select(item => (item.Length, item.Operation))
            .OrderBy(witness => witness.Length)
            .ToList();
        var earliest = new (long Length, Operation Operation)[witnesses.Count];
        for (var i = witnesses.Count - 1; i >= 0; i--)
        {
            var isLater = i + 1 < earliest.Length
                && earliest[i + 1].Operation.Returned < witnesses[i].Operation.Returned;
            earliest[i] = isLater ? earliest[i + 1] : witnesses[i];
        }

        if (last - indexes.Count > free.Count)
        {
            return HoleViolation(last, witnesses);
        }

        for (long index = 1, next = 0; index <= last; index++)
        {
            while (next < witnesses.Count && witnesses[(int)next].Length < index)
            {
                next++;
            }

            if (!indexes.ContainsKey(index)
                && (!free.TryDequeue(out var item) || item.Operation.Invoked > earliest[next].Operation.Returned))
            {
                return HoleViolation(index, witnesses);
            }
        }

        return null;
    }

    private Verdict HoleViolation(long index, List<(long Length, Operation Operation)> witnesses)
    {
        var witness = witnesses.First(witness => witness.Length >= index).Operation;
        return Violation("wrong length", witness,
            "counts an item that no append explains: no append with unknown outcome remains that was invoked in time");
    }

    /// <summary>
    /// Checks real-time order: once a response has reported a list length, appends invoked later must report a greater
    /// length, and reads invoked later must return at least that many items.
    /// </summary>
    private Verdict? FindLate()
    {
        var indexes = new Dictionary<string, int>(StringComparer.Ordinal);
        var longest = Longest()?.Items ?? [];
        for (var i = 0; i < longest.Count; i++)
        {
            indexes.Add(longest[i], i + 1);
        }

        var observations = new List<LengthObservation>();
        foreach (var item in _appends.Where(item => item.MayHaveEffect))
        {
            var length = item.Length > 0 && item.IsAcknowledged ? item.Length : indexes.GetValueOrDefault(item.Text);
            if (length > 0 || item.IsAcknowledged)
            {
                // If an acknowledged append reported no length and no read saw its item, the item must lie beyond the
                // end of the longest list that was read.
                observations.Add(new LengthObservation(item.Operation, length > 0 ? length : longest.Count + 1, true));
            }
        }

        observations.AddRange(_reads.Where(read => !read.Operation.IsLocal)
            .Select(read => new LengthObservation(read.Operation, read.Items.Count, false)));
        var ended = new Queue<LengthObservation>(observations
            .Where(observation => observation.Operation.Outcome == OperationOutcome.Done)
            .OrderBy(observation => observation.Operation.Returned));
        LengthObservation? highest = null;
        foreach (var observation in observations.OrderBy(observation => observation.Operation.Invoked))
        {
            while (ended.TryPeek(out var end) && end.Operation.Returned < observation.Operation.Invoked)
            {
                highest = highest is null || end.Length > highest.Length ? end : highest;
                ended.Dequeue();
            }

            if (highest is not null && observation.Length < highest.Length + (observation.IsAppend ? 1 : 0))
            {
                return LateViolation(observation, highest, longest);
            }
        }

        return null;
    }

    private Verdict LateViolation(LengthObservation observation, LengthObservation highest, List<string> longest)
    {
        var isLost = !observation.IsAppend && highest.IsAppend && longest.Count < highest.Length;
        var anomaly = observation.IsAppend ? "late append" : isLost ? "lost append" : "stale read";
        return Violation(anomaly, observation.Operation, string.Create(
            CultureInfo.InvariantCulture,
            $"reports a length of {observation.Length}, but {OperationText.Show(highest.Operation)} had reported "
            + $"{highest.Length} before it was invoked"), highest.Operation);
    }

    private ListRead? Longest()
    {
        ListRead? longest = null;
        foreach (var read in _reads)
        {
            longest = longest is null || read.Items.Count > longest.Items.Count ? read : longest;
        }

        return longest;
    }

    private Verdict Violation(string anomaly, Operation first, string reason, params Operation[] others) => new(
        AppendChecker.Name, VerdictKind.Violation, anomaly, $"Key {key}: {OperationText.Show(first)} {reason}.",
        [first.Number, .. others.Select(other => other.Number)]);

    private sealed record LengthObservation(Operation Operation, long Length, bool IsAppend);
}

/// <param name="MayHaveEffect">Whether the append may have taken effect.</param>
/// <param name="IsAcknowledged">Whether the append definitely took effect.</param>
/// <param name="Length">The list length in the response; 0 if not reported.</param>
internal sealed record AppendedItem(
    Operation Operation, string Text, bool MayHaveEffect, bool IsAcknowledged, long Length);

/// <param name="Items">The list items that the read returned; empty if the key was absent.</param>
internal sealed record ListRead(Operation Operation, List<string> Items);

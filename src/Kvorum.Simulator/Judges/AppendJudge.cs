using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// Checks append-only lists: an acknowledged item appears exactly once, at the position that its response reported, in
/// every list that is long enough. All lists read from a key are prefixes of the longest.
/// </summary>
/// <remarks>
/// A key that may have been overwritten or deleted is checked only for duplicate and refused items. Local reads are
/// checked for their content, but not for freshness.
/// </remarks>
public sealed class AppendJudge : IJudge
{
    internal const string Name = "append";

    public Verdict Judge(IReadOnlyList<Operation> history)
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

        return FindWrongItem() ?? (_isOverwritten ? null : FindWrongOrder() ?? FindWrongPlace() ?? FindLate());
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
                else if (!item.MayBe)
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
                if (read.Items[i] != longest!.Items[i]) // There is a read, so there is a longest.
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
    private Verdict? FindWrongPlace()
    {
        var list = Longest();
        var places = new Dictionary<long, AppendedItem>();
        for (var i = 0; list is not null && i < list.Items.Count; i++)
        {
            places.Add(i + 1, _items[list.Items[i]]);
        }

        foreach (var item in _appends)
        {
            if (!item.IsAcknowledged || item.Length == 0)
            {
                continue;
            }

            if (!places.TryAdd(item.Length, item) && places[item.Length] != item)
            {
                var other = places[item.Length];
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

        foreach (var (place, item) in places.OrderBy(place => place.Key))
        {
            if (item.IsAcknowledged && item.Length > 0 && item.Length != place)
            {
                return Violation("wrong length", item.Operation, string.Create(
                    CultureInfo.InvariantCulture,
                    $"was acknowledged with length {item.Length}, but is at position {place - 1}"));
            }
        }

        return FindHole(places);
    }

    /// <summary>
    /// Checks that each unclaimed list position can be filled by an append of unknown position that was invoked before
    /// the position was known to be occupied. These deadlines rise with the position, so a greedy match suffices.
    /// </summary>
    private Verdict? FindHole(Dictionary<long, AppendedItem> places)
    {
        var last = places.Count == 0 ? 0 : places.Keys.Max();
        var holders = new HashSet<AppendedItem>(places.Values);
        var free = new Queue<AppendedItem>(_appends
            .Where(item => item.MayBe && !holders.Contains(item) && (!item.IsAcknowledged || item.Length == 0))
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

        if (last - places.Count > free.Count)
        {
            return HoleViolation(last, witnesses);
        }

        for (long place = 1, next = 0; place <= last; place++)
        {
            while (next < witnesses.Count && witnesses[(int)next].Length < place)
            {
                next++;
            }

            if (!places.ContainsKey(place)
                && (!free.TryDequeue(out var item) || item.Operation.Invoked > earliest[next].Operation.Returned))
            {
                return HoleViolation(place, witnesses);
            }
        }

        return null;
    }

    private Verdict HoleViolation(long place, List<(long Length, Operation Operation)> witnesses)
    {
        var witness = witnesses.First(witness => witness.Length >= place).Operation;
        return Violation("wrong length", witness,
            "counts an item that no append explains: no append with unknown outcome remains that was invoked in time");
    }

    /// <summary>
    /// Checks real-time order: after a response has reported a length, later appends report more and later reads at
    /// least as much.
    /// </summary>
    private Verdict? FindLate()
    {
        var places = new Dictionary<string, int>(StringComparer.Ordinal);
        var longest = Longest()?.Items ?? [];
        for (var i = 0; i < longest.Count; i++)
        {
            places.Add(longest[i], i + 1);
        }

        var moments = new List<Moment>();
        foreach (var item in _appends.Where(item => item.MayBe))
        {
            var length = item.Length > 0 && item.IsAcknowledged ? item.Length : places.GetValueOrDefault(item.Text);
            if (length > 0 || item.IsAcknowledged)
            {
                // An acknowledged item with no reported length that no read saw must come after the longest list.
                moments.Add(new Moment(item.Operation, length > 0 ? length : longest.Count + 1, true));
            }
        }

        moments.AddRange(_reads.Where(read => !read.Operation.IsLocal)
            .Select(read => new Moment(read.Operation, read.Items.Count, false)));
        var ended = new Queue<Moment>(moments.Where(moment => moment.Operation.Outcome == OperationOutcome.Done)
            .OrderBy(moment => moment.Operation.Returned));
        Moment? highest = null;
        foreach (var moment in moments.OrderBy(moment => moment.Operation.Invoked))
        {
            while (ended.TryPeek(out var end) && end.Operation.Returned < moment.Operation.Invoked)
            {
                highest = highest is null || end.Length > highest.Length ? end : highest;
                ended.Dequeue();
            }

            if (highest is not null && moment.Length < highest.Length + (moment.IsAppend ? 1 : 0))
            {
                return LateViolation(moment, highest, longest);
            }
        }

        return null;
    }

    private Verdict LateViolation(Moment moment, Moment highest, List<string> longest)
    {
        var isLost = !moment.IsAppend && highest.IsAppend && longest.Count < highest.Length;
        var anomaly = moment.IsAppend ? "late append" : isLost ? "lost append" : "stale read";
        return Violation(anomaly, moment.Operation, string.Create(
            CultureInfo.InvariantCulture,
            $"reports a length of {moment.Length}, but {OperationText.Show(highest.Operation)} had reported "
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
        AppendJudge.Name, VerdictKind.Violation, anomaly, $"Key {key}: {OperationText.Show(first)} {reason}.",
        [first.Number, .. others.Select(other => other.Number)]);

    private sealed record Moment(Operation Operation, long Length, bool IsAppend);
}

/// <param name="MayBe">Whether the append may have taken effect.</param>
/// <param name="IsAcknowledged">Whether the append definitely took effect.</param>
/// <param name="Length">The list length in the response; 0 if not reported.</param>
internal sealed record AppendedItem(Operation Operation, string Text, bool MayBe, bool IsAcknowledged, long Length);

/// <param name="Items">Empty for an absent key.</param>
internal sealed record ListRead(Operation Operation, List<string> Items);

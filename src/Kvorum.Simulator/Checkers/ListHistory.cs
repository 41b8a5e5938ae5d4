using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>Indexes a history by list: the appended items, their order, and the version that each read saw.</summary>
internal sealed class ListHistory
{
    private readonly Dictionary<string, int> _keys = new(StringComparer.Ordinal);
    private readonly List<ListKey> _lists = [];
    private readonly List<string> _parsed = [];
    private Verdict? _violation;

    public ListHistory(IReadOnlyList<Operation> operations)
    {
        Operations = operations;
        IsEffective = new bool[operations.Count];
        for (var index = 0; index < operations.Count; index++)
        {
            AddAppends(index);
        }

        for (var index = 0; index < operations.Count && _violation is null; index++)
        {
            var operation = operations[index];
            if (operation.Outcome == OperationOutcome.Done)
            {
                IsEffective[index] = operation.Succeeded;
                AddReads(index);
            }
        }

        foreach (var list in _lists)
        {
            MarkSeen(list);
        }
    }

    public IReadOnlyList<Operation> Operations { get; }

    public IReadOnlyList<ListKey> Lists => _lists;

    /// <summary>For each operation, whether it was acknowledged as successful or a read saw its effect.</summary>
    public bool[] IsEffective { get; }

    /// <summary>Finds an anomaly within a single list, which needs no dependency graph.</summary>
    public Verdict? FindViolation() =>
        _violation ?? _lists.Select(FindViolation).FirstOrDefault(found => found is not null);

    public Verdict Violation(string anomaly, string explanation, params int[] indexes) => new(
        ListAppendChecker.Name, VerdictKind.Violation, anomaly, explanation,
        [.. indexes.Select(index => Operations[index].Number)]);

    public string Show(int index) => OperationText.Show(Operations[index]);

    private ListKey KeyOf(string text)
    {
        if (!_keys.TryGetValue(text, out var key))
        {
            key = _lists.Count;
            _keys.Add(text, key);
            _lists.Add(new ListKey(text));
        }

        return _lists[key];
    }

    private void AddAppends(int index)
    {
        var operation = Operations[index];
        var mayChange = operation.Outcome == OperationOutcome.Unknown
            || (operation.Outcome == OperationOutcome.Done && operation.Succeeded);
        foreach (var step in operation.Steps)
        {
            var key = KeyOf(step.Key);
            if (step.Kind == StepKind.Append)
            {
                var item = step.Argument ?? "";
                if (!key.Appended.TryAdd(item, key.Appends.Count))
                {
                    key.IsLeftOut = true; // Skip this key: a duplicate item does not show which operation appended it.
                }

                if (key.Appends.Count > 0 && key.Appends[^1].Place == index)
                {
                    key.Appends[^1].IsLast = false;
                }

                key.Appends.Add(new ListItem(item, index, mayChange));
            }
            else if (step.Kind is StepKind.Write or StepKind.Delete)
            {
                key.IsLeftOut |= mayChange;
            }
        }
    }

    /// <summary>
    /// Records an operation's reads. For each read, it records the version of the list that the read saw, not counting
    /// the items that the same operation had appended.
    /// </summary>
    private void AddReads(int index)
    {
        var operation = Operations[index];
        for (var i = 0; i < operation.Steps.Count && _violation is null; i++)
        {
            var step = operation.Steps[i];
            if (step.Kind != StepKind.Read || step.Seen is not { } seen)
            {
                continue;
            }

            var key = KeyOf(step.Key);
            _parsed.Clear();
            if (key.IsLeftOut)
            {
                continue;
            }

            if (seen.Value is not null && !ListText.TryParse(seen.Value, _parsed))
            {
                _violation = Violation("invented item",
                    $"{Show(index)} found {ValueTable.Cut(seen.Value)} in {key.Text}, which was only appended "
                    + "to.", index);
                return;
            }

            AddRead(index, i, key);
        }
    }

    private void AddRead(int index, int stepIndex, ListKey key)
    {
        var operation = Operations[index];
        var items = new int[_parsed.Count];
        for (var i = 0; i < items.Length; i++)
        {
            if (!key.Appended.TryGetValue(_parsed[i], out items[i]))
            {
                _violation = Violation("invented item",
                    $"{Show(index)} found {_parsed[i]} in {key.Text}, which nobody appended.", index);
                return;
            }
        }

        // The list must end with this operation's own earlier appends.
        var outside = items.Length;
        for (var i = stepIndex - 1; i >= 0; i--)
        {
            var before = operation.Steps[i];
            if (!operation.Succeeded || before.Kind != StepKind.Append || before.Key != key.Text)
            {
                continue;
            }

            if (outside == 0 || key.Appends[items[outside - 1]].Text != before.Argument)
            {
                _violation = Violation("internal",
                    $"{Show(index)} does not find its own append of {before.Argument} at the expected "
                    + "position.", index);
                return;
            }

            outside--;
        }

        if (Array.FindIndex(items, 0, outside, item => key.Appends[item].Place == index) >= 0)
        {
            _violation = Violation("internal", $"{Show(index)} found its own append before it made it.", index);
            return;
        }

        var own = key.Reads.Count > 0 && key.Reads[^1].Place == index ? key.Reads[^1] : null;
        if (own is not null && !own.Items.AsSpan(0, own.Outside).SequenceEqual(items.AsSpan(0, outside)))
        {
            _violation = Violation("internal",
                $"{Show(index)} read {key.Text} twice and found different items from other transactions.", index);
            return;
        }

        key.Reads.Add(new VersionRead(index, items, outside));
        if (items.Length > key.Longest.Length)
        {
            key.Longest = items;
            key.LongestReader = index;
        }
    }

    private void MarkSeen(ListKey list)
    {
        foreach (var item in list.Longest)
        {
            IsEffective[list.Appends[item].Place] |= list.Appends[item].MayHaveEffect;
        }
    }

    private Verdict? FindViolation(ListKey list)
    {
        for (var i = 0; i < list.Reads.Count; i++)
        {
            if (FindWrongItems(list, list.Reads[i], stamp: i) is { } violation)
            {
                return violation;
            }
        }

        foreach (var read in list.Reads)
        {
            var common = list.Longest.AsSpan().CommonPrefixLength(read.Items);
            if (common < read.Items.Length)
            {
                return Violation("incompatible order", string.Create(
                    CultureInfo.InvariantCulture,
                    $"{Show(read.Place)} found {list.Appends[read.Items[common]].Text} at position {common} of "
                    + $"{list.Text}, where {Show(list.LongestReader)} found "
                    + $"{list.Appends[list.Longest[common]].Text}."), read.Place, list.LongestReader);
            }
        }

        return list.Reads.Select(read => FindIntermediate(list, read)).FirstOrDefault(found => found is not null);
    }

    private Verdict? FindWrongItems(ListKey list, VersionRead read, int stamp)
    {
        foreach (var item in read.Items)
        {
            var append = list.Appends[item];
            if (!append.MayHaveEffect)
            {
                return Violation("G1a",
                    $"{Show(read.Place)} found {append.Text} in {list.Text}, but {Show(append.Place)} had no effect "
                    + $"(aborted read).", read.Place, append.Place);
            }

            if (append.LastSeenBy == stamp)
            {
                return Violation("duplicate",
                    $"{Show(read.Place)} found {append.Text} twice in {list.Text}.", read.Place, append.Place);
            }

            append.LastSeenBy = stamp;
        }

        return null;
    }

    private Verdict? FindIntermediate(ListKey list, VersionRead read)
    {
        if (read.Outside == 0)
        {
            return null;
        }

        var last = list.Appends[read.Items[read.Outside - 1]];
        return last.IsLast || last.Place == read.Place ? null : Violation("G1b",
            $"{Show(read.Place)} found {list.Text} ending in {last.Text}, but {Show(last.Place)} appended more to it "
            + $"(intermediate read).", read.Place, last.Place);
    }
}

namespace Kvorum.Simulator;

/// <summary>
/// Uses the results of reads to narrow down the revisions at which operations of unknown outcome can have taken effect.
/// It rules out only choices that replaying the history would reject anyway. The purpose is that the replay rarely has
/// to backtrack.
/// </summary>
internal sealed class TotalOrderHints
{
    private readonly TotalOrder _order;
    private readonly WriterTable _writers;
    private readonly Dictionary<int, long> _revisionOf = [];
    private readonly Dictionary<long, int> _placeAt = [];
    private readonly List<Span>[] _unchanged;
    private readonly long[] _deadlines;
    private readonly long[] _claimed;
    private readonly KeyParts _parts;
    private readonly Dictionary<int, Span> _demands = [];
    private readonly Dictionary<int, Span> _windows = [];
    private readonly HashSet<(int Key, int List)> _walked = [];
    private readonly int[][] _valuesBefore;

    public TotalOrderHints(TotalOrder order)
    {
        _order = order;
        _writers = new WriterTable(order);
        _unchanged = new List<Span>[order.Compiled.KeyCount];
        _valuesBefore = new int[order.Compiled.KeyCount][];
        _deadlines = new long[order.Placed.Length];
        _claimed = [.. order.Placed.Where(index => order.Changes[index] == ChangeKind.Sure)
            .Select(index => order[index].Revision)];
        _parts = new KeyParts(order);
        if (order.Unknown.Length == 0)
        {
            return;
        }

        for (var key = 0; key < _unchanged.Length; key++)
        {
            _unchanged[key] = [];
        }

        foreach (var index in order.Placed)
        {
            Gather(index);
        }

        foreach (var index in order.Placed)
        {
            WalkLists(index);
        }

        foreach (var spans in _unchanged)
        {
            spans.Sort();
            for (var i = 1; i < spans.Count; i++)
            {
                spans[i] = spans[i] with { To = Math.Max(spans[i].To, spans[i - 1].To) };
            }
        }

        var earliest = long.MaxValue;
        for (var i = _deadlines.Length - 1; i >= 0; i--)
        {
            var operation = order[order.Placed[i]];
            earliest = operation.IsLocal ? earliest : Math.Min(earliest, operation.Returned);
            _deadlines[i] = earliest;
        }
    }

    /// <summary>
    /// Determines, for each key separately, which operations of unknown outcome must have taken effect to explain the
    /// responses for that key. Returns a violation if no combination of them explains the responses.
    /// </summary>
    /// <param name="stepsMax">
    /// The maximum number of search steps per key. A key that needs more is checked only by the later replay of the
    /// history.
    /// </param>
    public Verdict? FindUnexplainedKey(int stepsMax)
    {
        if (_order.Unknown.Length == 0)
        {
            return null;
        }

        for (var key = 0; key < _unchanged.Length; key++)
        {
            var found = new List<(int Place, long After, long UpTo)>();
            var search = new KeyOrder(_order, _parts.Placed(key), _parts.Unknown(key), MayChangeBetween);
            if (search.TrySolve(UnclaimedUpTo, stepsMax, found) == false)
            {
                return _order.Violation("lost write", $"Key {_order.Compiled.KeyText(key)}: at "
                    + $"{_order.Show(search.Blocked)} it is {_order.Compiled.Values.Show(search.BlockedValue)} in "
                    + "revision order, and no operation with unknown outcome explains the response.",
                    search.Blocked);
            }

            _valuesBefore[key] = search.ValuesBefore;
            foreach (var (index, after, upTo) in found)
            {
                var demand = _demands.GetValueOrDefault(index, new Span(after, upTo));
                _demands[index] = new Span(Math.Max(demand.From, after), Math.Min(demand.To, upTo));
            }
        }

        return null;
    }

    /// <summary>
    /// Finds the revisions that no known write created, and sets up a matching between them and the operations of
    /// unknown outcome. Called before the history is replayed.
    /// </summary>
    public GapMatching Match()
    {
        var gaps = new List<(long Revision, bool IsOptional)>();
        if (_order.Unknown.Length > 0)
        {
            var deletes = _order.Placed.Where(index => _order.Changes[index] == ChangeKind.Maybe)
                .Select(index => _order[index].Revision)
                .ToHashSet();
            var claimed = _claimed.ToHashSet();
            for (var revision = _order.EmptyRevision + 1; revision <= _order.LastRevision; revision++)
            {
                if (!claimed.Contains(revision))
                {
                    gaps.Add((revision, deletes.Contains(revision)));
                }
            }
        }

        return new GapMatching(gaps, _order.Unknown.Length, revision => Unknown(revision, NextAt(revision), key =>
        {
            var at = _parts.EventAt(key, revision);
            return at < _valuesBefore[key].Length ? _valuesBefore[key][at] : ValueTable.Absent;
        }));
    }

    /// <summary>
    /// Lists the operations of unknown outcome that may have created a revision, most likely first. First come those
    /// that must have taken effect, according to a read or to the search for a single key. Next come those whose effect
    /// no client would have observed, newest first, and then the rest.
    /// </summary>
    /// <param name="next">The position of the first operation with this revision or a higher one.</param>
    /// <param name="valueOf">Returns a key's value just before the revision.</param>
    /// <param name="preferred">An operation to list directly after the required ones; −1 for none.</param>
    public List<int> Unknown(long revision, int next, Func<int, int> valueOf, int preferred = -1)
    {
        var deadline = next < _deadlines.Length ? _deadlines[next] : long.MaxValue;
        if (_placeAt.TryGetValue(revision, out var seen))
        {
            return _order[seen].Invoked <= deadline ? [seen] : [];
        }

        var demanded = new List<int>();
        var unnoticed = new List<int>();
        var rest = new List<int>();
        for (var i = _order.Unknown.Length - 1; i >= 0; i--)
        {
            var index = _order.Unknown[i];
            if (_order[index].Invoked > deadline || _revisionOf.ContainsKey(index) || !MayChangeAt(index, revision))
            {
                continue;
            }

            var isDemanded = _windows.TryGetValue(index, out var demand) || _demands.TryGetValue(index, out demand);
            var list = isDemanded && demand.From < revision && revision <= demand.To ? demanded
                : !isDemanded && _parts.GoesUnnoticed(index, revision, valueOf) ? unnoticed
                : rest;
            list.Add(index);
        }

        demanded.Sort((left, right) => DemandedUpTo(left).CompareTo(DemandedUpTo(right)));

        var wasRemoved = unnoticed.Remove(preferred);
        if (!wasRemoved)
        {
            wasRemoved = rest.Remove(preferred);
        }

        if (wasRemoved)
        {
            unnoticed.Insert(0, preferred);
        }

        return [.. demanded, .. unnoticed, .. rest];

        long DemandedUpTo(int index) => (_windows.TryGetValue(index, out var span) ? span : _demands[index]).To;
    }

    private bool MayChangeBetween(int index, long after, long upTo)
    {
        if (_revisionOf.TryGetValue(index, out var revision))
        {
            return after < revision && revision <= upTo;
        }

        if (_windows.TryGetValue(index, out var window) && (upTo <= window.From || after >= window.To))
        {
            return false;
        }

        var next = NextAt(upTo);
        return next >= _deadlines.Length || _order[index].Invoked <= _deadlines[next];
    }

    /// <summary>
    /// The position in <see cref="TotalOrder.Placed"/> of the first operation with this revision or a higher one.
    /// </summary>
    private int NextAt(long revision) =>
        LowerBound(_order.Placed.Length, at => _order[_order.Placed[at]].Revision >= revision);

    private long UnclaimedUpTo(long revision) =>
        revision - _order.EmptyRevision - LowerBound(_claimed.Length, at => _claimed[at] > revision);

    /// <summary>Finds by binary search the first index at which a monotonic predicate holds.</summary>
    private static int LowerBound(int count, Func<int, bool> holds)
    {
        var low = 0;
        while (low < count)
        {
            var middle = (low + count) / 2;
            if (holds(middle))
            {
                count = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    private bool MayChangeAt(int index, long revision)
    {
        if (_windows.TryGetValue(index, out var window) && (revision <= window.From || revision > window.To))
        {
            return false;
        }

        foreach (var step in _order.Compiled.Steps(index))
        {
            if (step.Kind is StepKind.Write or StepKind.Append && IsUnchanged(step.Key, revision))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Whether a read shows that this revision did not change the key.</summary>
    private bool IsUnchanged(int key, long revision)
    {
        var spans = _unchanged[key];
        var low = 0;
        var high = spans.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (spans[middle].From < revision)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low > 0 && spans[low - 1].To >= revision;
    }

    private void Gather(int reader)
    {
        var operation = _order[reader];
        var steps = _order.Compiled.Steps(reader);
        for (var i = 0; i < steps.Length; i++)
        {
            var step = steps[i];
            if (!operation.Succeeded || step is not { Kind: StepKind.Read, IsSeen: true }
                || _writers.ReadsAt(reader, i) is not { } readAt)
            {
                continue;
            }

            if (step.SeenValue == ValueTable.Absent && !_writers.MayVanish(step.Key))
            {
                var vanished = _writers.LastChange(step.Key, readAt)?.Place;
                var from = vanished is { } index ? _order[index].Revision : _order.EmptyRevision;
                _unchanged[step.Key].Add(new Span(from, readAt));
            }
            else if (step.SeenValue != ValueTable.Absent && step.SeenRevision > 0)
            {
                _unchanged[step.Key].Add(new Span(step.SeenRevision, readAt));
                if (_writers.WriterOf(step.Key, step.SeenValue) is { } writer and >= 0
                    && _order.Changes[writer] == ChangeKind.None)
                {
                    _revisionOf[writer] = step.SeenRevision;
                    _placeAt[step.SeenRevision] = writer;
                }
            }
        }
    }

    private void WalkLists(int reader)
    {
        foreach (var step in _order.Compiled.Steps(reader))
        {
            if (_order[reader].Succeeded && step is { Kind: StepKind.Read, IsSeen: true })
            {
                WalkList(step.Key, step.SeenValue, _order[reader].Revision);
            }
        }
    }

    /// <summary>
    /// Walks backwards through a list that a read returned. For each item whose append has an unknown outcome, it
    /// derives a range of possible revisions from the revisions of the items before and after it.
    /// </summary>
    private void WalkList(int key, int list, long readAt)
    {
        var values = _order.Compiled.Values;
        var upTo = readAt;
        var between = new List<int>();
        for (; values.Length(list) > 0; list = values.Shorter(list))
        {
            // Stop if an earlier call has already processed this prefix of the list, unless the appends in 'between'
            // still need a lower bound for their revisions.
            var isFirstVisit = _walked.Add((key, list));
            if (!isFirstVisit && between.Count == 0)
            {
                return;
            }

            if (_writers.WriterOf(key, list) is not { } writer || writer < 0)
            {
                return;
            }

            var revision = _order.Changes[writer] == ChangeKind.None
                ? _revisionOf.GetValueOrDefault(writer)
                : _order[writer].Revision;
            if (revision == 0)
            {
                between.Add(writer);
                Narrow(writer, _order.EmptyRevision, upTo);
                continue;
            }

            upTo = Math.Min(upTo, revision - 1);
            between.ForEach(index => Narrow(index, revision, long.MaxValue));
            between.Clear();
        }
    }

    private void Narrow(int index, long after, long upTo)
    {
        var window = _windows.GetValueOrDefault(index, new Span(after, upTo));
        _windows[index] = new Span(Math.Max(window.From, after), Math.Min(window.To, upTo));
    }

    /// <summary>The revisions above <paramref name="From"/>, up to and including <paramref name="To"/>.</summary>
    private readonly record struct Span(long From, long To) : IComparable<Span>
    {
        public int CompareTo(Span other) => From != other.From ? From.CompareTo(other.From) : To.CompareTo(other.To);
    }
}

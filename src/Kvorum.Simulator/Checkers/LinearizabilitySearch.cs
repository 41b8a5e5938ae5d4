namespace Kvorum.Simulator;

/// <summary>
/// A backtracking search for a linearization of one key's operations. Taking an operation applies it and removes it
/// from a time-ordered event list. The search backtracks when it reaches the return of an operation that is not yet in
/// the order. Visited combinations of taken operations and state are skipped.
/// </summary>
/// <remarks>
/// Three pruning rules avoid trying every order of concurrent writes. None changes the verdict.
/// <para>1. A blind write (one that reads nothing) is invisible if another blind write directly follows it. So when the
/// search takes a blind write, it marks as "placed" every blind write that could be hidden just before it. A placed
/// operation has a valid position and does not block other operations. The search may still take it at a visible
/// position, until it takes an operation that was invoked after the placed one returned. The mark is removed when the
/// search takes an operation that must precede the placed one. Placements never conflict: if A must precede B, then A
/// is placed no later than B.</para>
/// <para>2. A blind write is never taken directly after another blind write or an operation of unknown outcome. Leaving
/// out that earlier operation gives an equivalent order, in which it is either placed (rule 1) or never took
/// effect.</para>
/// <para>3. A read-only operation whose response matches the current state is taken immediately, unless a remaining
/// operation returned before it was invoked. Delaying it cannot help.</para>
/// </remarks>
internal sealed class LinearizabilitySearch
{
    private readonly ValueTable _values;
    private readonly List<KeyOperation> _operations;
    private readonly int _stepsMax;
    private readonly EventList _events;
    private readonly SearchMemo _memo;
    private readonly int _longestLength;
    private readonly HashSet<int> _beginnings = [];
    private readonly Stack<Frame> _frames = new();
    private readonly Stack<(int Bit, Change Change)> _changes = new();
    private int _state = ValueTable.Absent;
    private bool _isUnobserved;
    private int _open;
    private int _explained;
    private int _furthest;

    public LinearizabilitySearch(ValueTable values, List<KeyOperation> operations, int stepsMax)
    {
        _values = values;
        _operations = operations;
        _stepsMax = stepsMax;
        var longest = KeyHistory.LongestList(values, operations);
        _longestLength = values.Length(longest);
        for (var list = longest; values.Length(list) > 0; list = values.Shorter(list))
        {
            _beginnings.Add(list);
        }

        _open = operations.Count(operation => !operation.IsUnknown);
        _events = new EventList(operations);
        _memo = new SearchMemo(_open, operations.Count - _open);
    }

    /// <summary>A change to an operation's search status, recorded so that backtracking can undo it.</summary>
    private enum Change
    {
        Placed,
        Displaced,
        Over,
        OverWithPlace,
    }

    /// <summary>The number of operations tried so far.</summary>
    public int Steps { get; private set; }

    /// <summary>The number of operations in the longest valid order found.</summary>
    public int LongestPrefix { get; private set; } = -1;

    /// <summary>The key's state after the longest valid order.</summary>
    public int LongestState { get; private set; }

    /// <summary>The operation whose return event the search could not get past.</summary>
    public int Blocked { get; private set; } = -1;

    public VerdictKind Run()
    {
        var after = 0;
        while (_open > 0)
        {
            if (TryReader(after) ?? TryNext(after))
            {
                after = 0;
                continue;
            }

            if (Steps > _stepsMax)
            {
                return VerdictKind.Undecided;
            }

            // Backtrack past reads that were taken immediately because they matched the state (rule 3). If such a read
            // led to a dead end, every alternative to it would too.
            var isForced = true;
            while (isForced)
            {
                if (!_frames.TryPop(out var frame))
                {
                    return VerdictKind.Violation;
                }

                Undo(frame);
                after = frame.Event;
                isForced = frame.IsForced;
            }
        }

        return VerdictKind.Valid;
    }

    /// <summary>Takes a read-only operation that matches the current state (rule 3).</summary>
    /// <returns>Null if there is none; false if the resulting search state was already visited.</returns>
    private bool? TryReader(int after)
    {
        for (var at = _events.First; after == 0 && at > 0 && !_events.IsReturn(at); at = _events.After(at))
        {
            if (_operations[_events.OperationAt(at)].IsReader && Fits(at, out var next))
            {
                return TryTake(at, next, isForced: true);
            }
        }

        return null;
    }

    /// <summary>Adds to the order the first eligible operation whose call comes after the given event.</summary>
    private bool TryNext(int after)
    {
        var isHeldUp = false;
        for (var at = _events.First; at > 0; at = _events.After(at))
        {
            var operation = _operations[_events.OperationAt(at)];
            if (_events.IsReturn(at))
            {
                isHeldUp |= !_memo.IsPlaced(operation.Bit);
                if (!operation.IsBlind || (isHeldUp && _isUnobserved))
                {
                    RecordBlocked(at);
                    return false;
                }

                continue;
            }

            if (at > after && !(operation.IsBlind ? _isUnobserved : isHeldUp)
                && Fits(at, out var next) && TryTake(at, next, isForced: false))
            {
                return true;
            }

            if (Steps > _stepsMax)
            {
                return false;
            }
        }

        return false;
    }

    private void RecordBlocked(int at)
    {
        if (at > _furthest || (at == _furthest && _explained > LongestPrefix))
        {
            _furthest = at;
            Blocked = _events.OperationAt(at);
            LongestPrefix = _explained;
            LongestState = _state;
        }
    }

    private bool Fits(int at, out int next)
    {
        Steps++;
        var operation = _operations[_events.OperationAt(at)];
        next = _state;
        return (operation.Twin < 0 || _memo.IsOver(operation.Twin)) && operation.TryReplay(_values, _state, out next)
            && (_beginnings.Count == 0 || next == _state || _values.Length(next) > _longestLength
                || _beginnings.Contains(next));
    }

    /// <summary>
    /// Adds an operation to the order. Returns false if that leads to a visited search state, or if an operation of
    /// unknown outcome would neither change the value nor hide a blind write (rule 1).
    /// </summary>
    private bool TryTake(int at, int next, bool isForced)
    {
        var operation = _operations[_events.OperationAt(at)];
        var frame = new Frame(at, _state, _isUnobserved, isForced, _changes.Count);
        var open = _open;
        Take(at, operation);
        _state = next;
        _isUnobserved = operation.IsBlind || operation.IsUnknown;
        if ((operation.IsUnknown && _state == frame.State && _open == open)
            || !_memo.TryVisit(_state, _isUnobserved))
        {
            Undo(frame);
            return false;
        }

        _frames.Push(frame);
        return true;
    }

    private void Take(int at, KeyOperation operation)
    {
        // Operations that returned before this call must precede it, so their positions become final.
        for (var earlier = _events.First; earlier != at; earlier = _events.After(earlier))
        {
            if (_events.IsReturn(earlier))
            {
                Do(_events.OperationAt(earlier), Over(_events.OperationAt(earlier)));
            }
        }

        Do(operation.Bit, Over(operation.Bit));
        if (!operation.IsBlind)
        {
            return;
        }

        var returned = operation.IsUnknown ? int.MaxValue : _events.ReturnOf(operation.Bit);
        for (at = _events.First; at > 0; at = _events.After(at))
        {
            var other = _operations[_events.OperationAt(at)];
            if (other.IsBlind)
            {
                var mayComeBefore = at < returned;
                if (!other.IsUnknown && !_events.IsReturn(at) && _memo.IsPlaced(other.Bit) != mayComeBefore)
                {
                    Do(other.Bit, mayComeBefore ? Change.Placed : Change.Displaced);
                }
            }
            else if (_events.IsReturn(at))
            {
                return;
            }
        }
    }

    private Change Over(int bit) => _memo.IsPlaced(bit) ? Change.OverWithPlace : Change.Over;

    private void Do(int bit, Change change)
    {
        _changes.Push((bit, change));
        Mark(bit, change, change == Change.Displaced ? -1 : 1);
        if (change is Change.Over or Change.OverWithPlace)
        {
            _events.Lift(bit);
        }
    }

    private void Undo(in Frame frame)
    {
        while (_changes.Count > frame.Changes)
        {
            var (bit, change) = _changes.Pop();
            Mark(bit, change, change == Change.Displaced ? 1 : -1);
            if (change is Change.Over or Change.OverWithPlace)
            {
                _events.PutBack(bit);
            }
        }

        _state = frame.State;
        _isUnobserved = frame.WasUnobserved;
    }

    private void Mark(int bit, Change change, int sign)
    {
        if (change is Change.Over or Change.OverWithPlace)
        {
            _memo.ToggleOver(bit);
        }

        if (change != Change.OverWithPlace)
        {
            _memo.TogglePlaced(bit);
            _explained += sign;
            _open -= _operations[bit].IsUnknown ? 0 : sign;
        }
    }

    /// <param name="Event">The call of the operation taken.</param>
    /// <param name="State">The key's state before the operation.</param>
    /// <param name="IsForced">
    /// Whether the operation is a read that matched the state and was taken immediately (rule 3), so that there is no
    /// alternative to try.
    /// </param>
    /// <param name="Changes">The size of the undo stack before the operation.</param>
    private readonly record struct Frame(int Event, int State, bool WasUnobserved, bool IsForced, int Changes);
}

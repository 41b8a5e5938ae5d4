namespace Kvorum.Simulator;

/// <summary>
/// A backtracking search for a linearization of one key's operations. The invocations and returns of the operations
/// form a list of events in time order. To "take" an operation means to append it to the linearization, apply it to the
/// key's state, and remove its events from the list. The search backtracks when it reaches the return of an operation
/// that it has not taken. It skips any combination of taken operations and state that it has visited before.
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

    /// <summary>The number of operations in the longest valid partial linearization found so far.</summary>
    public int LongestPrefix { get; private set; } = -1;

    /// <summary>The key's state at the end of the longest valid partial linearization found so far.</summary>
    public int LongestState { get; private set; }

    /// <summary>
    /// The index of the operation at which the search got stuck: the search reached the operation's return without
    /// being able to linearize it.
    /// </summary>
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

    /// <summary>
    /// Appends to the linearization a read-only operation whose response matches the current state (rule 3 in the class
    /// remarks).
    /// </summary>
    /// <returns>
    /// True if an operation was appended. Null if there is no such operation, and false if the resulting search state
    /// was already visited.
    /// </returns>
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

    /// <summary>
    /// Appends to the linearization the first eligible operation that was invoked after the event <c>after</c>. Returns
    /// false if there is none.
    /// </summary>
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
    /// Tries to append an operation to the linearization. Returns false if the resulting search state has already been
    /// visited. Also returns false if the operation's outcome is unknown and appending it is useless: it neither
    /// changes the value nor overwrites a pending blind write (see rule 1 in the class remarks).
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
        // Every operation that returned before this operation was invoked must precede it in the linearization, so mark
        // the positions of those operations as final.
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

    /// <param name="Event">The invocation event of the operation that was appended to the linearization.</param>
    /// <param name="State">The key's state before the operation.</param>
    /// <param name="IsForced">
    /// Whether the operation is a read that was linearized immediately because it matched the state (rule 3 in the
    /// class remarks). Backtracking then has no alternative to try at this position.
    /// </param>
    /// <param name="Changes">The size of the undo stack before the operation.</param>
    private readonly record struct Frame(int Event, int State, bool WasUnobserved, bool IsForced, int Changes);
}

namespace Kvorum.Simulator;

/// <summary>
/// Examines the operations on one key in revision order, to find where operations with an unknown outcome must have
/// changed the key. If no valid order exists, the history has a violation. An order that is found is only a hint,
/// because the search ignores all other keys.
/// </summary>
internal sealed class KeyOrder
{
    private readonly TotalOrder _order;
    private readonly Func<int, long, long, bool> _mayChangeBetween;
    private readonly List<(int Place, KeyOperation Part)> _events;
    private readonly List<(int Place, KeyOperation Part)> _unknown;
    private readonly List<Frame> _frames = [];
    private readonly HashSet<(int Event, int Value, int Inserted, UInt128 Used)> _failed = [];

    /// <param name="mayChangeBetween">
    /// Given an operation whose outcome is unknown and a revision range (from, to], returns whether the operation may
    /// have created a revision in that range.
    /// </param>
    public KeyOrder(
        TotalOrder order,
        List<(int Place, KeyOperation Part)> events,
        List<(int Place, KeyOperation Part)> unknown,
        Func<int, long, long, bool> mayChangeBetween)
    {
        _order = order;
        _events = events;
        _unknown = unknown;
        _mayChangeBetween = mayChangeBetween;
    }

    /// <summary>
    /// The furthest operation that the search reached. Valid after <see cref="TrySolve"/> returns false.
    /// </summary>
    public int Blocked { get; private set; } = -1;

    /// <summary>The key's value just before the <see cref="Blocked"/> operation.</summary>
    public int BlockedValue { get; private set; }

    /// <summary>The key's value before each operation with a known revision, in the solution that was found.</summary>
    public int[] ValuesBefore { get; private set; } = [];

    /// <summary>
    /// Searches for operations with an unknown outcome that, if they took effect, explain the responses. For each one,
    /// it also finds the range of revisions in which it must have taken effect.
    /// </summary>
    /// <param name="unclaimedUpTo">
    /// Counts the revisions, up to a given revision, that no operation is known to have created.
    /// </param>
    /// <param name="stepsMax">The maximum number of search steps.</param>
    /// <returns>True if an explanation was found, false if there is none, and null if the search hit a limit.</returns>
    public bool? TrySolve(Func<long, long> unclaimedUpTo, int stepsMax, List<(int Place, long After, long UpTo)> found)
    {
        if (_unknown.Count > 128)
        {
            return null;
        }

        var furthest = -1;
        _frames.Add(new Frame(0, ValueTable.Absent, 0, 0, -1));
        for (var steps = 0; _frames.Count > 0; steps++)
        {
            if (steps > stepsMax)
            {
                return null;
            }

            var top = _frames[^1];
            if (top.Event == _events.Count)
            {
                Collect(found);
                return true;
            }

            if (top.Event > furthest)
            {
                furthest = top.Event;
                Blocked = _events[top.Event].Place;
                BlockedValue = top.Value;
            }

            if (!TryNext(top, unclaimedUpTo))
            {
                _failed.Add((top.Event, top.Value, top.Inserted, top.Used));
                _frames.RemoveAt(_frames.Count - 1);
            }
        }

        return false;
    }

    /// <summary>
    /// Advances the depth-first search by pushing the next untried alternative of the frame <c>top</c>. The first
    /// alternative applies the next operation whose revision is known. Each further alternative first applies one of
    /// the operations whose outcome is unknown.
    /// </summary>
    private bool TryNext(Frame top, Func<long, long> unclaimedUpTo)
    {
        var values = _order.Compiled.Values;
        var part = _events[top.Event].Part;
        var fits = part.TryApply(values, top.Value, out var after);
        if (top.NextOption == 0)
        {
            top.NextOption = 1;
            if (fits)
            {
                return TryPush(new Frame(top.Event + 1, after, 0, top.Used, -1)) || TryNext(top, unclaimedUpTo);
            }
        }

        var from = top.Event == 0 ? _order.EmptyRevision : _order[_events[top.Event - 1].Place].Revision;
        var to = _order[_events[top.Event].Place].Revision;
        if ((fits && DeterminesValue(part)) || unclaimedUpTo(to) - unclaimedUpTo(from) <= top.Inserted)
        {
            return false;
        }

        while (top.NextOption <= _unknown.Count)
        {
            var option = top.NextOption++ - 1;
            var bit = UInt128.One << option;
            if ((top.Used & bit) == 0 && _mayChangeBetween(_unknown[option].Place, from, to)
                && _unknown[option].Part.TryApply(values, top.Value, out var changed)
                && TryPush(new Frame(top.Event, changed, top.Inserted + 1, top.Used | bit, option)))
            {
                return true;
            }
        }

        return false;
    }

    private bool TryPush(Frame frame)
    {
        if (_failed.Contains((frame.Event, frame.Value, frame.Inserted, frame.Used)))
        {
            return false;
        }

        _frames.Add(frame);
        return true;
    }

    /// <summary>
    /// Whether the operation overwrites or observes the key's value. If such an operation is consistent with the key's
    /// current value, the search does not need to try placing a write with an unknown outcome before the operation.
    /// </summary>
    private static bool DeterminesValue(KeyOperation part)
    {
        var first = part.Steps[0];
        return part.Operation.Succeeded && (first.Kind is StepKind.Write or StepKind.Delete or StepKind.CompareValue
            || (first.IsSeen && first.Kind is StepKind.Read or StepKind.Append));
    }

    private void Collect(List<(int Place, long After, long UpTo)> found)
    {
        ValuesBefore = new int[_events.Count + 1];
        foreach (var frame in _frames)
        {
            ValuesBefore[frame.Event] = frame.Value;
            if (frame.Option >= 0)
            {
                var from = frame.Event == 0 ? _order.EmptyRevision : _order[_events[frame.Event - 1].Place].Revision;
                found.Add((_unknown[frame.Option].Place, from, _order[_events[frame.Event].Place].Revision));
            }
        }
    }

    /// <param name="eventIndex">
    /// The index of the next event to apply. An event is an operation whose revision is known.
    /// </param>
    /// <param name="inserted">
    /// The number of operations with an unknown outcome that were applied since the previous event.
    /// </param>
    /// <param name="option">
    /// The index of the operation with an unknown outcome that was applied to reach this frame; −1 if an event was
    /// applied instead.
    /// </param>
    private sealed class Frame(int eventIndex, int value, int inserted, UInt128 used, int option)
    {
        public int Event { get; } = eventIndex;

        public int Value { get; } = value;

        public int Inserted { get; } = inserted;

        public UInt128 Used { get; } = used;

        public int Option { get; } = option;

        public int NextOption { get; set; }
    }
}

using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// A model of the key space for replaying operations, with an undo log. When responses contradict the model, it keeps
/// the contradiction with the highest revision for the report.
/// </summary>
internal sealed class ReplayModel
{
    private readonly TotalOrder _order;
    private readonly ValueTable _values;
    private readonly int[] _state;
    private readonly long[] _revisions;
    private readonly bool[] _isUncertain;
    private readonly List<(int Key, int Value, long Revision)> _undo = [];

    public ReplayModel(TotalOrder order)
    {
        _order = order;
        _values = order.Compiled.Values;
        _state = new int[order.Compiled.KeyCount];
        _revisions = new long[order.Compiled.KeyCount];
        _isUncertain = new bool[order.Compiled.KeyCount];
        foreach (var index in order.Unknown)
        {
            MarkUncertain(index);
        }
    }

    public int Mark => _undo.Count;

    /// <summary>The key's current value.</summary>
    public int ValueOf(int key) => _state[key];

    /// <summary>The revision of the recorded contradiction.</summary>
    public long FailedRevision { get; private set; } = -1;

    /// <summary>
    /// The index of the operation whose response contradicts the model. It is -1 if the failure is instead that no
    /// operation could have created <c>FailedRevision</c>.
    /// </summary>
    public int FailedOperation { get; private set; } = -1;

    public string FailedAnomaly { get; private set; } = "";

    public string FailedReason { get; private set; } = "";

    /// <summary>
    /// Whether the last contradiction is certain, so that backtracking cannot remove it. That is the case if none of
    /// the keys involved depends on a choice that the search has made (see <c>MarkUncertain</c>).
    /// </summary>
    public bool IsFailureCertain { get; private set; }

    /// <summary>Clears the undo log, which makes the changes so far final.</summary>
    public void Commit() => _undo.Clear();

    public void UndoTo(int mark)
    {
        for (var i = _undo.Count - 1; i >= mark; i--)
        {
            _state[_undo[i].Key] = _undo[i].Value;
            _revisions[_undo[i].Key] = _undo[i].Revision;
        }

        _undo.RemoveRange(mark, _undo.Count - mark);
    }

    /// <summary>
    /// Marks the keys that this operation changes as uncertain: their values depend on a choice that the search has
    /// made and may undo.
    /// </summary>
    public void MarkUncertain(int index)
    {
        foreach (var step in _order.Compiled.Steps(index))
        {
            _isUncertain[step.Key] |= step.Kind is StepKind.Write or StepKind.Append or StepKind.Delete;
        }
    }

    /// <summary>
    /// Records as the failure that no operation could have created this revision. Does nothing if a failure is already
    /// recorded at the same or a later revision.
    /// </summary>
    public void RecordMissing(long revision)
    {
        if (revision > FailedRevision)
        {
            FailedRevision = revision;
            FailedOperation = -1;
        }
    }

    /// <summary>
    /// Tries an operation as the one that created <c>revision</c>, and applies it. Returns true if the operation is
    /// consistent with the model and changes at least one key.
    /// </summary>
    public bool TryChange(int index, long revision)
    {
        var mark = Mark;
        if (_order.Changes[index] != ChangeKind.None)
        {
            return TryReplay(index, revision, mayChange: true) && Mark > mark;
        }

        if (!ComparesHold(index))
        {
            return false;
        }

        foreach (var step in _order.Compiled.Steps(index))
        {
            var value = ValueAfter(step);
            if (value == ValueTable.Refused)
            {
                UndoTo(mark);
                return false;
            }

            Change(step, value, revision);
        }

        return Mark > mark;
    }

    /// <summary>Applies a completed operation. Returns true if the model produces the same response.</summary>
    public bool TryReplay(int index, long revision, bool mayChange)
    {
        var operation = _order[index];
        var steps = _order.Compiled.Steps(index);
        if (HasCompare(steps) && ComparesHold(index) != operation.Succeeded)
        {
            return Fail(index, revision, steps, "wrong compare outcome", operation.Succeeded
                ? "a compare is false on the preceding state, yet it reported success"
                : "its compares are true on the preceding state, yet it reported failure");
        }

        foreach (var step in steps)
        {
            if (step.Kind == StepKind.Read && step.IsSeen && !IsSeenRight(step))
            {
                return Fail(index, revision, steps, AnomalyOf(step), ReasonOf(step));
            }

            if (!operation.Succeeded)
            {
                continue;
            }

            var value = ValueAfter(step);
            if (step.Kind == StepKind.Append && (value == ValueTable.Refused
                || (step.IsSeen && step.SeenLength > 0 && step.SeenLength != _values.Length(value))))
            {
                return Fail(index, revision, steps, "wrong length", LengthReason(step, value));
            }

            if (!mayChange && IsChange(step, value))
            {
                return Fail(index, revision, steps, "reused revision",
                    $"it changes {_order.Compiled.KeyText(step.Key)}, but this revision belongs to another operation");
            }

            Change(step, value, revision);
        }

        return true;
    }

    private static bool HasCompare(ReadOnlySpan<CompiledStep> steps)
    {
        foreach (var step in steps)
        {
            if (step.Kind == StepKind.CompareValue)
            {
                return true;
            }
        }

        return false;
    }

    private bool ComparesHold(int index)
    {
        foreach (var step in _order.Compiled.Steps(index))
        {
            if (step.Kind == StepKind.CompareValue && _state[step.Key] != step.Argument)
            {
                return false;
            }
        }

        return true;
    }

    private bool IsSeenRight(in CompiledStep step) =>
        step.SeenValue == _state[step.Key]
        && (step.SeenRevision == 0 || step.SeenRevision == _revisions[step.Key]);

    private int ValueAfter(in CompiledStep step) => step.Kind switch
    {
        StepKind.Write => step.Argument,
        StepKind.Append => _values.Append(_state[step.Key], step.Argument),
        StepKind.Delete => ValueTable.Absent,
        _ => _state[step.Key],
    };

    /// <summary>
    /// Whether the step modifies its key. Writing the same value again is a modification; deleting an absent key is
    /// not.
    /// </summary>
    private bool IsChange(in CompiledStep step, int value) =>
        step.Kind is StepKind.Write or StepKind.Append || _state[step.Key] != value;

    private void Change(in CompiledStep step, int value, long revision)
    {
        if (IsChange(step, value))
        {
            _undo.Add((step.Key, _state[step.Key], _revisions[step.Key]));
            _state[step.Key] = value;
            _revisions[step.Key] = value == ValueTable.Absent ? 0 : revision;
        }
    }

    private bool Fail(int index, long revision, ReadOnlySpan<CompiledStep> steps, string anomaly, string reason)
    {
        IsFailureCertain = true;
        foreach (var step in steps)
        {
            IsFailureCertain &= !_isUncertain[step.Key];
        }

        if (revision > FailedRevision || IsFailureCertain || (revision == FailedRevision && FailedOperation < 0))
        {
            FailedRevision = revision;
            FailedOperation = index;
            FailedAnomaly = anomaly;
            FailedReason = reason;
        }

        return false;
    }

    private string AnomalyOf(in CompiledStep step) =>
        step.SeenValue == _state[step.Key] ? "wrong revision"
        : _state[step.Key] == ValueTable.Absent ? "read of what is gone"
        : "lost write";

    private string ReasonOf(in CompiledStep step) => string.Create(
        CultureInfo.InvariantCulture,
        $"it found {_values.Show(step.SeenValue)} of revision {step.SeenRevision} under "
        + $"{_order.Compiled.KeyText(step.Key)}, but a replay gives {_values.Show(_state[step.Key])} of revision "
        + $"{_revisions[step.Key]}");

    private string LengthReason(in CompiledStep step, int value) => value == ValueTable.Refused
        ? $"{_order.Compiled.KeyText(step.Key)} is {_values.Show(_state[step.Key])}, which is not a list"
        : string.Create(
            CultureInfo.InvariantCulture,
            $"{_order.Compiled.KeyText(step.Key)} has {_values.Length(value)} items after it, not {step.SeenLength}");
}

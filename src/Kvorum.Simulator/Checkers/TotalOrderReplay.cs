using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// Replays a history in revision order on a model of the key space. If no response shows which operation created a
/// revision, it guesses an operation whose outcome is unknown, and backtracks if the guess leads to a contradiction.
/// </summary>
internal sealed class TotalOrderReplay
{
    private readonly TotalOrder _order;
    private readonly int _attemptsMax;
    private readonly ReplayModel _model;
    private readonly TotalOrderHints _hints;
    private readonly List<Choice> _choices = [];
    private readonly bool[] _isUsed;
    private GapMatching _matching = new([], 0, _ => []);
    private int _attempts;
    private int _next;

    public TotalOrderReplay(TotalOrder order, int attemptsMax)
    {
        _order = order;
        _attemptsMax = attemptsMax;
        _model = new ReplayModel(order);
        _hints = new TotalOrderHints(order);
        _isUsed = new bool[order.Changes.Length];
    }

    public Verdict Run()
    {
        if (_hints.FindUnexplainedKey(_attemptsMax) is { } unexplained)
        {
            return unexplained;
        }

        _matching = _hints.Match();
        if (_matching.Unmatched is { } unmatched)
        {
            _model.RecordMissing(unmatched);
            return Explain();
        }

        if (!ReplayOthers(_order.EmptyRevision, changer: -1))
        {
            return Explain();
        }

        for (var revision = _order.EmptyRevision + 1; revision <= _order.LastRevision; revision++)
        {
            var isExplained = TryRevision(revision);
            while (!isExplained)
            {
                if (_choices.Count == 0 || _model.IsFailureCertain)
                {
                    return Explain();
                }

                if (_attempts > _attemptsMax)
                {
                    return Undecided();
                }

                revision = _choices[^1].Revision;
                isExplained = TryNextAlternative();
            }
        }

        return Verdict.Valid(TotalOrderChecker.Name);
    }

    private bool TryRevision(long revision)
    {
        if (_choices.Count == 0)
        {
            _model.Commit();
        }

        var sure = -1;
        for (var at = _next; at < _order.Placed.Length && _order[_order.Placed[at]].Revision == revision; at++)
        {
            sure = _order.Changes[_order.Placed[at]] == ChangeKind.Sure ? _order.Placed[at] : sure;
        }

        if (sure >= 0)
        {
            return _model.TryReplay(sure, revision, mayChange: true) && ReplayOthers(revision, sure);
        }

        _choices.Add(new Choice(revision, _next, _model.Mark, Alternatives(revision, _next)));
        return TryNextAlternative();
    }

    /// <summary>Undoes the newest choice and tries its remaining alternatives. Drops the choice if none fits.</summary>
    private bool TryNextAlternative()
    {
        var choice = _choices[^1];
        Release(choice);
        while (choice.Alternatives.MoveNext())
        {
            var index = choice.Alternatives.Current;
            var isUnknown = _order.Changes[index] == ChangeKind.None;
            if (_isUsed[index] || (isUnknown && !_matching.TryTake(choice.Revision, index)))
            {
                continue;
            }

            _attempts++;
            choice.Taken = index;
            _isUsed[index] = true;
            if (_model.TryChange(choice.Taken, choice.Revision) && ReplayOthers(choice.Revision, choice.Taken))
            {
                return true;
            }

            Release(choice);
        }

        _choices.RemoveAt(_choices.Count - 1);
        _model.RecordMissing(choice.Revision);
        return false;
    }

    private void Release(Choice choice)
    {
        _model.UndoTo(choice.Mark);
        _next = choice.Next;
        if (choice.Taken >= 0)
        {
            _isUsed[choice.Taken] = false;
            choice.Taken = -1;
            _matching.Release(choice.Revision);
        }
    }

    /// <summary>
    /// Replays the operations that report this revision, except <c>changer</c>, the operation that created the
    /// revision. Returns false unless each of them agrees with the model's current state and leaves it unchanged.
    /// </summary>
    private bool ReplayOthers(long revision, int changer)
    {
        while (_next < _order.Placed.Length && _order[_order.Placed[_next]].Revision == revision)
        {
            var index = _order.Placed[_next++];
            if (index != changer && !_model.TryReplay(index, revision, mayChange: false))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Yields the operations that may have created a revision whose creator is not known. The deletes that report this
    /// revision come first, followed by the operations with an unknown outcome.
    /// </summary>
    /// <remarks>The enumeration is lazy because the first candidate nearly always fits.</remarks>
    private IEnumerator<int> Alternatives(long revision, int next)
    {
        var deletes = new List<int>();
        for (var at = next; at < _order.Placed.Length && _order[_order.Placed[at]].Revision == revision; at++)
        {
            var index = _order.Placed[at];
            if (_order.Changes[index] == ChangeKind.Maybe && revision > _order.Floor(index))
            {
                deletes.Add(index);
                _model.MarkUncertain(index);
            }
        }

        deletes.Sort((left, right) => _order[left].Invoked.CompareTo(_order[right].Invoked));
        foreach (var index in deletes)
        {
            yield return index;
        }

        foreach (var index in _hints.Unknown(revision, next, _model.ValueOf, _matching.MatchOf(revision)))
        {
            yield return index;
        }
    }

    private Verdict Undecided()
    {
        var reason = _model.FailedOperation < 0
            ? "nobody fits"
            : $"{_order.Show(_model.FailedOperation)}: {_model.FailedReason}";
        return new Verdict(TotalOrderChecker.Name, VerdictKind.Undecided, "undecided", string.Create(
            CultureInfo.InvariantCulture,
            $"{_attempts} placements of {_order.Unknown.Length} operations with unknown outcome were tried, and none "
            + $"explains revision {_model.FailedRevision}: {reason}."), []);
    }

    private Verdict Explain()
    {
        if (_model.FailedOperation < 0)
        {
            var after = Array.Find(_order.Placed, index => _order[index].Revision >= _model.FailedRevision);
            return _order.Violation("lost revision", string.Create(
                CultureInfo.InvariantCulture,
                $"No operation can have created revision {_model.FailedRevision}, yet {_order.Show(after)} returned "
                + $"revision {_order[after].Revision}."), after);
        }

        return _order.Violation(_model.FailedAnomaly, string.Create(
            CultureInfo.InvariantCulture,
            $"{_order.Show(_model.FailedOperation)} at revision {_model.FailedRevision}: {_model.FailedReason}."),
            _model.FailedOperation);
    }

    private sealed class Choice(long revision, int next, int mark, IEnumerator<int> alternatives)
    {
        public long Revision { get; } = revision;

        /// <summary>The position in <see cref="TotalOrder.Placed"/> where this revision's operations begin.</summary>
        public int Next { get; } = next;

        public int Mark { get; } = mark;

        public IEnumerator<int> Alternatives { get; } = alternatives;

        /// <summary>The operation that is currently assumed to have created the revision; −1 for none.</summary>
        public int Taken { get; set; } = -1;
    }
}

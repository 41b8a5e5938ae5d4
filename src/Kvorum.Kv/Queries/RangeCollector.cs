namespace Kvorum.Kv;

/// <summary>
/// Collects the rows of a range read: counts them, filters and sorts them, and keeps as many as fit the response.
/// </summary>
/// <remarks>
/// A sorted read must see all rows before it can truncate the result. To bound memory, the collected rows are sorted
/// and truncated whenever they reach about twice the response's size. A row dropped then would also be dropped at the
/// end.
/// </remarks>
internal struct RangeCollector : IRowVisitor
{
    private readonly RangeQuery _query;
    private readonly bool _isSorted;
    private readonly int _limit;
    private readonly ResponseBudget _budget;
    private readonly List<KeyValue> _rows;
    private long _bytes;
    private long _count;
    private bool _hasMore;

    /// <summary>
    /// The number of rows that the result would contain. It is 0 until a memory reservation is refused. From then on,
    /// rows are measured but not kept, so that the caller learns how much memory the read needs.
    /// </summary>
    private int _measuredRows;

    /// <summary>
    /// Of the rows that did not fit the response, the one that sorts first. Every row that sorts after it is dropped
    /// too, even if it is small enough to fit.
    /// </summary>
    private KeyValue? _firstDropped;

    public RangeCollector(RangeQuery query, ResponseBudget budget)
    {
        _query = query;
        _isSorted = query.IsSorted;
        _limit = (int)(query.HasLimit ? query.Limit : RangeQuery.LimitMax);
        _budget = budget;
        _rows = [];
    }

    public readonly bool WantsMore => _count < _query.VisitMax && !(_query.SkipsCount && _hasMore && !_isSorted);

    public bool Visit(in Row row)
    {
        if (!row.Header.IsTombstone)
        {
            _count++;
            Take(row);
        }

        if (_measuredRows > 0)
        {
            var factor = _isSorted ? 2 : 1;
            return _measuredRows < (_isSorted ? (2 * _limit) + 1 : _limit) && (_isSorted || !_hasMore)
                && _budget.Fits(_measuredRows / factor, _bytes / factor);
        }

        return WantsMore;
    }

    public RangeResult ToResult(long revision, long compactedRevision, ref ResponseBudget budget)
    {
        if (_isSorted)
        {
            SortAndTruncate();
            if (_query.KeysOnly && SortsByValue)
            {
                DropValues();
            }
        }

        budget.Take(_rows.Count, _bytes);
        budget.IsExceeded |= _hasMore && (_rows.Count < _limit || !_query.HasLimit);
        return new RangeResult(CommandStatus.Ok, revision, compactedRevision, _rows, _count, _hasMore);
    }

    private readonly bool SortsByValue => _query.SortTarget == SortTarget.Value;

    private void Take(in Row row)
    {
        if (_query.CountOnly || !_query.Passes(row.Header))
        {
            return;
        }

        if (!_isSorted && _hasMore)
        {
            return; // The response is full, but the count must cover the entire range.
        }

        var rowBytes = _query.BytesOf(row);
        if (!_isSorted && (_rows.Count == _limit || !_budget.Fits(_rows.Count + 1, _bytes + rowBytes)))
        {
            _hasMore = true;
            return;
        }

        var heldRows = _rows.Count + _measuredRows + 1;
        var isRefused = _query.TryReserve?.Invoke(heldRows, _bytes + rowBytes) is false;
        if (isRefused || _measuredRows > 0)
        {
            _measuredRows = heldRows;
            _bytes += rowBytes;
            _rows.Clear();
            _rows.TrimExcess();
            return;
        }

        var copy = Copy(row);
        if (_firstDropped is { } cut && Order(copy, cut) > 0)
        {
            return;
        }

        _bytes += rowBytes;
        _rows.Add(copy);
        if (_isSorted && (_rows.Count > 2L * _limit || !_budget.Fits(_rows.Count / 2, _bytes / 2)))
        {
            SortAndTruncate();
        }
    }

    private readonly KeyValue Copy(in Row row)
    {
        var value = _query.KeysOnly && !SortsByValue ? [] : row.CopyValue();
        return KeyValue.Of(row, value);
    }

    private void SortAndTruncate()
    {
        _rows.Sort(Order);
        var kept = 0;
        var bytes = 0L;
        while (kept < _rows.Count && kept < _limit)
        {
            var rowBytes = _rows[kept].Key.Length + _rows[kept].Value.Length;
            if (!_budget.Fits(kept + 1, bytes + rowBytes))
            {
                break;
            }

            bytes += rowBytes;
            kept++;
        }

        if (kept < _rows.Count)
        {
            _hasMore = true;
            _firstDropped = _rows[kept];
        }

        _rows.RemoveRange(kept, _rows.Count - kept);
        _bytes = bytes;
    }

    private readonly void DropValues()
    {
        for (var i = 0; i < _rows.Count; i++)
        {
            _rows[i] = _rows[i] with { Value = [] };
        }
    }

    /// <summary>
    /// Compares rows by the sort target, and breaks ties by key, so that the unstable sort gives the same result on
    /// every replica.
    /// </summary>
    private readonly int Order(KeyValue left, KeyValue right)
    {
        var order = _query.SortTarget switch
        {
            SortTarget.Version => left.Version.CompareTo(right.Version),
            SortTarget.CreateRevision => left.CreateRevision.CompareTo(right.CreateRevision),
            SortTarget.ModRevision => left.ModRevision.CompareTo(right.ModRevision),
            SortTarget.Value => left.Value.AsSpan().SequenceCompareTo(right.Value),
            _ => left.Key.AsSpan().SequenceCompareTo(right.Key),
        };

        if (order != 0)
        {
            return _query.SortOrder == SortOrder.Descend ? -order : order;
        }

        return left.Key.AsSpan().SequenceCompareTo(right.Key);
    }
}

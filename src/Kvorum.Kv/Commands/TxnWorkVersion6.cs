namespace Kvorum.Kv;

/// <summary>
/// Calculates a transaction's cost by the rules of cluster version 6. These rules must not change, so that logs written
/// at that version replay with the same results. The cost is one unit per key in the ranges of either branch, one unit
/// per KiB of values that the transaction may read, and a fixed amount per range. Later versions use
/// <see cref="TxnWork"/>.
/// </summary>
/// <remarks>
/// Deleting a key normally costs nothing, because a key can be deleted only once for each time that it was put. Deletes
/// do count if the transaction also contains a put and prefix quotas exist. A quota can then refuse the transaction
/// after its keys have been scanned, so a client could make the node repeat the scan indefinitely.
/// </remarks>
internal struct TxnWorkVersion6
{
    /// <summary>
    /// The cost charged per range for skipping its tombstones. It is a fixed amount because the actual number of
    /// tombstones differs between replicas.
    /// </summary>
    private const int UnitsPerRange = 200;

    /// <summary>A transaction with at most this many operations, all on single keys, is not measured.</summary>
    private const int FreeOperations = 16;

    private const int SkippedKeysPerUnit = 16;

    private long _max;
    private bool _countsDeletes;

    /// <summary>
    /// The engine view being read if this is only a local estimate of the cost; null if a log entry is being applied.
    /// An estimate charges for the tombstones that its scans actually skip, instead of a fixed amount per range.
    /// </summary>
    private IEngineView? _estimatedOn;

    private long _storedUnits;
    private long _ranges;

    /// <summary>
    /// The transaction's cost counted so far, in work units. Counting stops soon after the cost exceeds the limit.
    /// </summary>
    public readonly long Units => _storedUnits + (_estimatedOn is null
        ? _ranges * UnitsPerRange
        : ((_estimatedOn as MemoryView)?.SkippedKeys ?? 0) / SkippedKeysPerUnit);

    /// <summary>
    /// Whether a transaction's cost must be calculated. A small transaction with no ranges and no nested transactions
    /// always has a cost of 0.
    /// </summary>
    public static bool IsMeasured(Txn txn) => txn.Compares.Count + txn.Then.Count + txn.Else.Count > FreeOperations
        || txn.Compares.Any(static compare => !compare.RangeEnd.IsEmpty)
        || txn.Any(static operation => operation is { Txn: not null } or { Range.RangeEnd.IsEmpty: false }
            or { DeleteRange.RangeEnd.IsEmpty: false });

    public static WorkEstimate Estimate(Txn txn, IEngineView view, long max)
    {
        TxnWorkVersion6 work = new() { _max = max, _countsDeletes = true, _estimatedOn = view };
        work.Add(txn, new ViewState(view));
        return new WorkEstimate { Units = work.Units, StoredUnits = work._storedUnits };
    }

    public static TxnWorkVersion6 Of(Txn txn, KvState kv, QuotaState quotas, long max)
    {
        TxnWorkVersion6 work = new() { _max = max };
        if (IsMeasured(txn))
        {
            work._countsDeletes = quotas.Prefixes.Count > 0 && txn.HasPuts;
            work.Add(txn, kv);
        }

        return work;
    }

    private void Add(Txn txn, KvState kv)
    {
        foreach (var compare in txn.Compares)
        {
            Add(kv, compare.Key.Span, compare.RangeEnd.Span, compare.Target is CompareTarget.Value ? long.MaxValue : 0);
        }

        foreach (var operation in txn.Then.Concat(txn.Else))
        {
            switch (operation)
            {
                case { Txn: { } nested }:
                    Add(nested, kv);
                    break;
                case { Range: { } range }:
                    Add(kv, range.Key.Span, range.RangeEnd.Span, ValuesOf(range), range.AtRevision, KeysOf(range));
                    break;
                case { DeleteRange: { RangeEnd.IsEmpty: false } delete } when _countsDeletes:
                    Add(kv, delete.Key.Span, delete.RangeEnd.Span, 0);
                    break;
                case { DeleteRange.RangeEnd.IsEmpty: false }:
                    _ranges++;
                    break;
                case { Append: not null } or { Put.KeepsValue: true } or { Put.ReturnPrevious: true }
                    when operation.TryGetPutKey(out var key):
                    Add(kv, key.Span, default, 1);
                    break;
            }
        }
    }

    private static long ValuesOf(RangeQuery range) =>
        range.CountOnly || (range.KeysOnly && range.SortTarget != SortTarget.Value) ? 0
        : range is { HasLimit: true, IsSorted: false } ? range.Limit
        : long.MaxValue;

    /// <summary>
    /// The most keys that are charged for a read. In an estimate, a read of a range whose count is known stops at its
    /// limit, as it will when it is applied.
    /// </summary>
    private readonly long KeysOf(RangeQuery range) => _estimatedOn is { } view
        && range is { AtRevision: 0, RangeEnd.IsEmpty: false, Within: null, VisitMax: long.MaxValue }
            and ({ CountOnly: true } or { HasLimit: true, IsSorted: false, IsFiltered: false })
        && view.KnowsCount(Ranges.Of(range.Key.Span, range.RangeEnd.Span))
            ? range.CountOnly ? 0 : range.Limit
            : long.MaxValue;

    /// <summary>Adds the cost of accessing one key or range.</summary>
    /// <param name="values">The maximum number of rows in the range whose values the operation reads.</param>
    private void Add(
        KvState kv, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end, long values, long atRevision = 0,
        long keysMax = long.MaxValue)
    {
        _ranges += end.IsEmpty ? 0 : 1;
        if (Units > _max || (end.IsEmpty && values == 0))
        {
            return;
        }

        var rows = new Rows(values, _max - Units, keysMax);
        if (atRevision > 0 && atRevision <= kv.Revision && atRevision >= kv.CompactedRevision)
        {
            new RangeQuery(key.ToArray(), end.ToArray()).Scan(kv.OpenHistory(), atRevision, ref rows);
        }
        else if (!end.IsEmpty)
        {
            kv.Scan(Ranges.Of(key, end), ref rows);
        }
        else if (kv.TryGet(key, out var row))
        {
            rows.Visit(row);
        }

        _storedUnits += rows.Units;
    }

    private struct Rows(long values, long max, long keysMax) : IRowVisitor
    {
        private long _keys;
        private long _bytes;

        public readonly long Units => _keys + (_bytes >> 10);

        public bool Visit(in Row row)
        {
            if (!row.Header.IsTombstone)
            {
                _bytes += row.Key.Length + (_keys < values ? row.ValueLength : 0);
                _keys++;
            }

            return Units <= max && _keys <= keysMax;
        }
    }
}

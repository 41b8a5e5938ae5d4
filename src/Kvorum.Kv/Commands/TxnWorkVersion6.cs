namespace Kvorum.Kv;

/// <summary>
/// The work of a transaction at cluster version 6, whose logs must replay unchanged: one unit per key in the ranges of
/// either branch, one per kibibyte of values that it may read, and a charge per range. Later: <see cref="TxnWork"/>.
/// </summary>
/// <remarks>
/// A deleted key was paid for by its put, so a delete counts only if it may be repeated in vain: in a transaction that
/// also puts, which a quota can refuse after looking at the keys.
/// </remarks>
internal struct TxnWorkVersion6
{
    /// <summary>The charge for the tombstones in a range, which differ between replicas.</summary>
    private const int UnitsPerRange = 200;

    /// <summary>So few operations on single keys are not measured.</summary>
    private const int FreeOperations = 16;

    private const int SkippedKeysPerUnit = 16;

    /// <summary>Locks need no more ranges, so their deleted keys never count as repeated.</summary>
    private const int FirstRanges = 4;

    private long _max;
    private bool _countsDeletes;
    private bool _isEstimate;

    /// <summary>Only for an estimate with the memory engine.</summary>
    private MemoryView? _view;

    private long _skippedInFirstRanges;

    /// <summary>The ranges of the deletes that an estimate has scanned.</summary>
    private KeyRanges? _deletes;

    /// <summary>Counting ends soon after it has passed the limit.</summary>
    public readonly long Units => StoredUnits + (RangeCount * UnitsPerRange);

    /// <summary>The part of <see cref="Units"/> that depends on what is stored.</summary>
    private long StoredUnits { get; set; }

    private long RangeCount { get; set; }

    private readonly long SkippedKeys => _view?.SkippedKeys ?? 0;

    private readonly long RepeatedUnits => (SkippedKeys - _skippedInFirstRanges) / SkippedKeysPerUnit;

    /// <summary>An estimate counts the deleted keys themselves, instead of a charge per range.</summary>
    private readonly long Room => _max - (_isEstimate ? StoredUnits : Units);

    private readonly bool IsExceeded => Room < 0 || RepeatedUnits > _max;

    /// <summary>Whether a transaction needs measuring; otherwise its work is 0.</summary>
    public static bool IsMeasured(Txn txn) => txn.Compares.Count + txn.Then.Count + txn.Else.Count > FreeOperations
        || txn.Compares.Any(static compare => !compare.RangeEnd.IsEmpty)
        || txn.Any(static operation => operation is { Txn: not null } or { Range.RangeEnd.IsEmpty: false }
            or { DeleteRange.RangeEnd.IsEmpty: false });

    public static WorkEstimate Estimate(Txn txn, IEngineView view, QuotaState quotas, long max)
    {
        var work = Of(txn, new ViewState(view), quotas, max, view);
        var units = work.StoredUnits + (work.SkippedKeys / SkippedKeysPerUnit);
        return new WorkEstimate { Units = units, StoredUnits = work.StoredUnits, RepeatedUnits = work.RepeatedUnits };
    }

    public static TxnWorkVersion6 Of(
        Txn txn, KvState kv, QuotaState quotas, long max, IEngineView? estimatedOn = null)
    {
        TxnWorkVersion6 work = new() { _max = max, _isEstimate = estimatedOn is not null };
        work._view = estimatedOn as MemoryView;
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
                    Add(kv, range.Key.Span, range.RangeEnd.Span, ValuesOf(range), range.AtRevision);
                    break;
                case { DeleteRange: { RangeEnd.IsEmpty: false } delete } when _countsDeletes:
                    Add(kv, delete.Key.Span, delete.RangeEnd.Span, 0);
                    break;
                case { DeleteRange.RangeEnd.IsEmpty: false }:
                    RangeCount++;
                    EstimateDelete(kv, operation.DeleteRange);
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

    /// <param name="values">How many of the rows have their values read.</param>
    private void Add(KvState kv, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end, long values, long atRevision = 0)
    {
        RangeCount += end.IsEmpty ? 0 : 1;
        if (IsExceeded || (end.IsEmpty && values == 0))
        {
            return;
        }

        var rows = new Rows(values, Room);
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

        StoredUnits += rows.Units;
        EndScan();
    }

    /// <summary>Finds the keys that a delete only passes: those deleted before, also by the same transaction.</summary>
    private void EstimateDelete(KvState kv, DeleteRange delete)
    {
        if (_view is null || IsExceeded)
        {
            return;
        }

        var rows = new Rows(values: 0, long.MaxValue);
        kv.Scan(Ranges.Of(delete.Key.Span, delete.RangeEnd.Span), ref rows);
        _view.SkippedKeys += (_deletes ??= new()).Overlaps(delete.Key, delete.RangeEnd) ? rows.Units : 0;
        _deletes.Add(delete.Key, delete.RangeEnd);
        EndScan();
    }

    private void EndScan() => _skippedInFirstRanges = RangeCount <= FirstRanges ? SkippedKeys : _skippedInFirstRanges;

    private struct Rows(long values, long max) : IRowVisitor
    {
        private long _keys;
        private long _bytes;

        public readonly long Units => _keys + (_bytes >> 10);

        public bool Visit(in Row row)
        {
            if (!row.Header.IsTombstone)
            {
                _bytes += row.Key.Length + (_keys++ < values ? row.ValueLength : 0);
            }

            return Units <= max;
        }
    }
}

namespace Kvorum.Kv;

/// <summary>
/// Measures the work of a user's transaction while it is prepared: the comparisons that are evaluated, and the
/// operations that will run. It counts only quantities that are equal on every replica.
/// </summary>
/// <remarks>
/// Two kinds of work are free, because each takes at most one pass over the store, however often it is requested:
/// deleting a key, and <see cref="RangeCounts"/>.
/// </remarks>
/// <param name="quota">Null for the default limit, which grows with the largest range.</param>
internal sealed class TxnWork(KvState kv, string user, long? quota, int clusterVersion)
{
    /// <summary>The default limit allows this many passes over the transaction's largest range.</summary>
    private const int DefaultPasses = 8;

    /// <summary>
    /// A fixed charge for seeking to a range and skipping its tombstones, whose number differs between replicas.
    /// </summary>
    private const int UnitsPerRange = 200;

    private long _units;
    private long _limit = quota ?? UserQuota.WorkDefaultMin;

    /// <summary>Null while the transaction is within its limit.</summary>
    public QuotaExcess? Excess => _units > _limit ? new(QuotaResource.Work, user, _units, _limit) : null;

    /// <returns>Null if the transaction needs no measuring.</returns>
    public static TxnWork? Of(Txn txn, KvState kv, string user, long? quota, int clusterVersion)
    {
        var isAlwaysAllowed = quota is null && txn.Compares.Count + txn.Then.Count + txn.Else.Count <= DefaultPasses
            && !txn.Any(static operation => operation.Txn is not null);
        return isAlwaysAllowed || !TxnWorkVersion6.IsMeasured(txn)
            ? null
            : new TxnWork(kv, user, quota, clusterVersion);
    }

    /// <summary>Evaluates a comparison; false if that exceeds the limit.</summary>
    public bool Holds(Compare compare)
    {
        // The tally counts a single key, but Add does not, so it must not end that comparison. At version 7 it does,
        // and a true comparison that exactly reaches the quota is false. Those logs must replay unchanged.
        var tally = compare.RangeEnd.IsEmpty && clusterVersion >= ClusterVersion.ExactWorkQuota
            ? new WorkTally(long.MaxValue)
            : Begin();
        var holds = compare.Holds(kv, ref tally);
        Add(compare.RangeEnd, tally);
        return holds && Excess is null;
    }

    /// <summary>Adds a write that reads the key's stored value.</summary>
    public void AddValue(ReadOnlyMemory<byte> key) => AddRead(new RangeQuery(key, default), RangePlan.Scan, null);

    /// <param name="written">The keys that earlier operations of the transaction write.</param>
    public void AddRead(RangeQuery range, RangePlan plan, KeyRanges? written)
    {
        var rows = new Reader(range, plan is RangePlan.Forward ? range.Limit : long.MaxValue, written, Begin());
        if (plan is RangePlan.Backward)
        {
            foreach (var row in (range with { SkipsCount = true }).Execute(kv.OpenHistory()).Rows)
            {
                rows.Tally.Add(row.Key.Length + row.Value.Length);
            }
        }
        else if (plan is RangePlan.View)
        {
            range.Scan(kv.OpenHistory(), range.AtRevision, ref rows);
        }
        else if (range.RangeEnd.IsEmpty && kv.TryGet(range.Key.Span, out var row))
        {
            rows.Visit(row);
        }
        else if (!range.RangeEnd.IsEmpty && plan is not RangePlan.Count)
        {
            kv.Scan(Ranges.Of(range.Key.Span, range.RangeEnd.Span), ref rows);
        }

        Add(range.RangeEnd, rows.Tally);
    }

    /// <summary>
    /// Charges a delete for the keys that it must skip because earlier operations have already deleted them.
    /// </summary>
    public void AddDelete(DeleteRange delete, KeyRanges? written)
    {
        var tally = Begin();
        if (!delete.RangeEnd.IsEmpty && written?.Overlaps(delete.Key, delete.RangeEnd) is true)
        {
            var rows = new Repeated(written, tally);
            kv.Scan(Ranges.Of(delete.Key.Span, delete.RangeEnd.Span), ref rows);
            tally = rows.Tally;
        }

        Add(delete.RangeEnd, tally);
    }

    private WorkTally Begin() => new(quota - _units ?? long.MaxValue);

    private void Add(ReadOnlyMemory<byte> rangeEnd, WorkTally tally)
    {
        // A single key costs only its size: the number of operations has a limit of its own.
        var units = rangeEnd.IsEmpty ? tally.Units - tally.Keys : tally.Units + UnitsPerRange;
        _units += units;
        _limit = quota ?? Math.Max(_limit, DefaultPasses * units);
    }

    /// <summary>Visits the rows that a read will examine, and stops at the first result beyond the limit.</summary>
    private struct Reader(RangeQuery range, long resultsMax, KeyRanges? written, WorkTally tally) : IRowVisitor
    {
        public WorkTally Tally = tally;

        private readonly KeyRanges? _written =
            resultsMax < long.MaxValue && written?.Overlaps(range.Key, range.RangeEnd) is true ? written : null;

        private long _results;

        public bool Visit(in Row row)
        {
            if (row.Header.IsTombstone)
            {
                return true;
            }

            // A key that the transaction writes may be gone, or fail the filters, by the time it is read.
            var isResult = !range.CountOnly && range.Passes(row.Header)
                && _written?.Overlaps(row.Key.ToArray(), default) is not true;
            _results += isResult ? 1 : 0;
            var isCopied = isResult && (range.IsSorted || !range.HasLimit || _results <= range.Limit);
            return Tally.Add(isCopied ? range.BytesOf(row) : row.Key.Length)
                && _results <= resultsMax && Tally.Keys < range.VisitMax;
        }
    }

    private struct Repeated(KeyRanges written, WorkTally tally) : IRowVisitor
    {
        public WorkTally Tally = tally;

        public bool Visit(in Row row) =>
            row.Header.IsTombstone || !written.Overlaps(row.Key.ToArray(), default) || Tally.Add(row.Key.Length);
    }
}

/// <summary>The work of one scan: a unit per key, and one per kibibyte of the keys and values that it reads.</summary>
internal struct WorkTally(long unitsMax)
{
    private long _bytes;

    public long Keys { get; private set; }

    public readonly long Units => Keys + (_bytes >> 10);

    /// <returns>False once the maximum is exceeded.</returns>
    public bool Add(int rowBytes)
    {
        Keys++;
        _bytes += rowBytes;
        return Units <= unitsMax;
    }
}

namespace Kvorum.Kv;

/// <summary>
/// Computes the cost of a user's transaction in work units, while the transaction is being prepared. The cost covers
/// the comparisons that are evaluated and the operations that will run. It depends only on quantities that are equal on
/// every replica.
/// </summary>
/// <remarks>
/// Deleting keys and counting them with <see cref="RangeCounts"/> are not charged. Each takes at most one pass over the
/// store, however many operations request it.
/// </remarks>
/// <param name="quota">
/// The user's work limit; null for the default, which grows with the transaction's largest range.
/// </param>
internal sealed class TxnWork(KvState kv, string user, long? quota, int clusterVersion)
{
    /// <summary>
    /// By default, a transaction may do as much work as scanning its largest key range this many times.
    /// </summary>
    private const int DefaultPasses = 8;

    /// <summary>
    /// The work units charged per key range for seeking to it and skipping its tombstones. The charge is fixed because
    /// the number of tombstones differs between replicas.
    /// </summary>
    private const int UnitsPerRange = 200;

    private long _units;
    private long _limit = quota ?? UserQuota.WorkDefaultMin;

    /// <summary>Describes by how much the work exceeds the limit; null while it is within the limit.</summary>
    public QuotaExcess? Excess => _units > _limit ? new(QuotaResource.Work, user, _units, _limit) : null;

    /// <returns>Null if the transaction's work does not have to be counted against a limit.</returns>
    public static TxnWork? Of(Txn txn, KvState kv, string user, long? quota, int clusterVersion)
    {
        var isAlwaysAllowed = quota is null && txn.Compares.Count + txn.Then.Count + txn.Else.Count <= DefaultPasses
            && !txn.Any(static operation => operation.Txn is not null);
        return isAlwaysAllowed || !TxnWorkVersion6.IsMeasured(txn)
            ? null
            : new TxnWork(kv, user, quota, clusterVersion);
    }

    /// <summary>
    /// Evaluates a comparison and charges its work. Returns false if it fails or exceeds the work limit.
    /// </summary>
    public bool Holds(Compare compare)
    {
        // Do not limit the work counter (tally) for a single-key comparison. The tally counts one unit for the key, but
        // Add does not charge that unit, so a limited tally could abort a comparison that is within the quota. Cluster
        // version 7 has that bug: a comparison that should be true is false if the work exactly reaches the quota. Keep
        // the bug for that version, because its logs must replay with the same results.
        var tally = compare.RangeEnd.IsEmpty && clusterVersion >= ClusterVersion.ExactWorkQuota
            ? new WorkTally(long.MaxValue)
            : Begin();
        var holds = compare.Holds(kv, ref tally);
        Add(compare.RangeEnd, tally);
        return holds && Excess is null;
    }

    /// <summary>Adds the work of reading a key's stored value, for a write that needs that value.</summary>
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
    /// Adds the work that a range delete spends on skipping keys that earlier operations of the transaction have
    /// already deleted.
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
        // Charge a single-key operation only for its bytes, since the number of operations is limited separately.
        var units = rangeEnd.IsEmpty ? tally.Units - tally.Keys : tally.Units + UnitsPerRange;
        _units += units;
        _limit = quota ?? Math.Max(_limit, DefaultPasses * units);
    }

    /// <summary>
    /// Counts the work of a range read by visiting the rows that the read will examine. Like the read, it stops after
    /// finding one result more than <c>resultsMax</c>.
    /// </summary>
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

            // If an earlier operation of the transaction writes this key, do not count the key as a result. By the time
            // the read runs, the key may have been deleted or may no longer pass the filters.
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

/// <summary>
/// Adds up the cost of one range scan in work units: one unit per key, plus one unit per KiB of keys and values read.
/// </summary>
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

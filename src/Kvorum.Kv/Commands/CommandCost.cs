namespace Kvorum.Kv;

/// <summary>
/// Estimates the memory that a command would need, from a view of the store and without building the response. It is
/// not exact, because other commands may be applied first.
/// </summary>
internal struct CommandCost
{
    private const int TombstoneOverheadBytes = 64;

    private bool _countsTombstones;
    private long _rows;
    private long _rowBytes;

    /// <summary>The bytes added to the state; 0 for a command that is allowed during a NOSPACE alarm.</summary>
    public long GrowthBytes { get; private set; }

    /// <summary>The part of <see cref="GrowthBytes"/> that leases take.</summary>
    public long LeaseBytes { get; private set; }

    /// <summary>
    /// The bytes that the tombstones of deleted keys take until compaction; 0 unless <see cref="Of"/> was asked to
    /// count them.
    /// </summary>
    public long TombstoneBytes { get; private set; }

    /// <summary>The memory for the response's rows. Counting stops once the response limits are exceeded.</summary>
    public readonly long ResponseBytes => _rowBytes + (_rows * ResponseBudget.RowOverheadBytes);

    private readonly bool IsWithinLimits => _rows <= RangeQuery.LimitMax && _rowBytes <= RangeQuery.AnswerBytesMax;

    /// <summary>Whether the cost of a command depends on what is stored.</summary>
    public static bool NeedsView(Command? command) => command is Txn txn
        ? txn.Any(static operation => operation.Range is not null || NeedsView(operation.Command))
        : command is Append or Put { ReturnPrevious: true } or Put { KeepsValue: true }
            or DeleteRange { ReturnPrevious: true };

    /// <summary>Whether a command may delete a range and return its values.</summary>
    public static bool ReturnsDeletedRange(Command? command) => command is Txn txn
        ? txn.Any(static operation => ReturnsDeletedRange(operation.Command))
        : command is DeleteRange { ReturnPrevious: true, RangeEnd.IsEmpty: false };

    /// <param name="view">
    /// May be null unless <see cref="NeedsView"/> is true. Without a view, both branches of a transaction are counted.
    /// </param>
    public static CommandCost Of(Command command, IEngineView? view, bool countsTombstones = false)
    {
        var cost = new CommandCost { _countsTombstones = countsTombstones };
        cost.Add(command, view);
        return cost;
    }

    /// <summary>Whether the complete response fits both the response limits and the given amount of memory.</summary>
    public readonly bool ResponseFits(long memoryBytes) => IsWithinLimits && ResponseBytes <= memoryBytes;

    /// <summary>
    /// Returns the size of a key's existing value if the write has to store that value again, as an append or a
    /// value-preserving put does.
    /// </summary>
    private static int StoredBytes(ReadOnlyMemory<byte> key, IEngineView? view, bool isAppend = false) =>
        view is not null && view.TryGet(key.Span, view.Revision, out var row) && !(isAppend && row.IsDelta)
            ? row.ValueLength
            : 0;

    private void Add(Command? command, IEngineView? view)
    {
        switch (command)
        {
            case Put put:
                Grow(put.Key.Length + (put.KeepsValue ? StoredBytes(put.Key, view) : put.Value.Length),
                    put.TtlSeconds != 0 ? LeaseTable.BytesPerLease + LeaseTable.BytesOf(put.Key.Span)
                    : put.Lease == 0 ? 0 : LeaseTable.BytesOf(put.Key.Span));
                Read(put.ReturnPrevious ? new RangeQuery(put.Key, default) : null, view);
                break;
            case Append append:
                Grow(append.Key.Length + append.Item.Length + StoredBytes(append.Key, view, isAppend: true), 0);
                break;
            case LeaseGrant:
                Grow(0, LeaseTable.BytesPerLease);
                break;
            case ImportRows { Rows.IsEmpty: false } import:
                Grow(import.Rows.Length, import.LeaseBytes());
                break;
            case SetMigration { Leases.Count: > 0 } finish:
                Grow(0, (long)finish.Leases.Count * LeaseTable.BytesPerLease);
                break;
            case DeleteRange delete when view is not null:
                AddDelete(delete, view);
                break;
            case Txn txn:
                AddTxn(txn, view);
                break;
        }
    }

    private void AddDelete(DeleteRange delete, IEngineView view)
    {
        var range = new RangeQuery(delete.Key, delete.RangeEnd);
        Read(delete.ReturnPrevious ? range : null, view);
        if (_countsTombstones)
        {
            var keys = new Counter(range with { KeysOnly = true }, long.MaxValue);
            range.Scan(view, view.Revision, ref keys);
            TombstoneBytes += keys.Bytes + (keys.Rows * TombstoneOverheadBytes);
        }
    }

    private void AddTxn(Txn txn, IEngineView? view)
    {
        var operations = view is null ? txn.Then.Concat(txn.Else)
            : txn.Compares.All(compare => compare.Holds(new ViewState(view))) ? txn.Then : txn.Else;
        foreach (var operation in operations)
        {
            Add(operation.Command, view);
            Read(operation.Range, view);
        }

        // If only the branch that was not chosen has puts, count the transaction's size as growth anyway. The compares
        // may choose that branch by the time the transaction is applied.
        GrowthBytes += GrowthBytes == 0 && txn.HasPuts ? txn.BodySize : 0;
    }

    private void Grow(long rowBytes, long leaseBytes)
    {
        GrowthBytes += rowBytes + leaseBytes + ResponseBudget.RowOverheadBytes;
        LeaseBytes += leaseBytes;
    }

    private void Read(RangeQuery? query, IEngineView? view)
    {
        if (view is null || query is null or { CountOnly: true } || !IsWithinLimits)
        {
            return;
        }

        var revision = query.AtRevision > 0 ? Math.Min(query.AtRevision, view.Revision) : view.Revision;
        if (revision >= view.CompactedRevision)
        {
            var limit = query.HasLimit ? query.Limit : RangeQuery.LimitMax + 1;
            var counter = new Counter(query, limit);
            if (query is not { IsSorted: true, SortTarget: SortTarget.Key, HasLimit: true, RangeEnd.IsEmpty: false }
                || !view.TryScanBackward(Ranges.Of(query.Key.Span, query.RangeEnd.Span), revision, ref counter))
            {
                counter = new Counter(query, query.IsSorted ? long.MaxValue : limit);
                query.Scan(view, revision, ref counter);
            }

            // Which rows a sorted, limited range returns is unknown without sorting them. Assume that each returned row
            // is as big as the largest row in the range.
            _rows += Math.Min(counter.Rows, limit);
            _rowBytes += Math.Min(counter.Bytes, limit * counter.LargestBytes);
        }
    }

    private struct Counter(RangeQuery query, long rowsMax) : IRowVisitor
    {
        public long Rows;
        public long Bytes;
        public long LargestBytes;

        public bool Visit(in Row row)
        {
            if (query.Passes(row.Header))
            {
                Rows++;
                Bytes += query.BytesOf(row);
                LargestBytes = Math.Max(LargestBytes, query.BytesOf(row));
            }

            return rowsMax == long.MaxValue || (Rows < rowsMax && Bytes <= RangeQuery.AnswerBytesMax);
        }
    }
}

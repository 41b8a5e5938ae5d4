using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>How a transaction reads a range.</summary>
internal enum RangePlan
{
    /// <summary>Scans the entire range at the latest revision.</summary>
    Scan,

    /// <summary>Reads from a view. Used at an old revision, and in a read-only transaction.</summary>
    View,

    /// <summary>Reads no rows, and takes the number of keys from <see cref="RangeCounts"/>.</summary>
    Count,

    /// <summary>
    /// Scans the latest state in ascending key order, and stops at the query's limit. The total number of keys comes
    /// from <see cref="RangeCounts"/>.
    /// </summary>
    Forward,

    /// <summary>
    /// Like <see cref="Forward"/>, but in descending order. Only an engine view can scan backward, and a view does not
    /// include the transaction's own writes. So this plan requires that the transaction has not yet written to the
    /// range.
    /// </summary>
    Backward,
}

/// <summary>
/// One execution of a transaction, in two phases. The first evaluates the compares and validates the selected
/// operations against the state before the transaction. The second runs them and cannot fail, so the engine needs no
/// rollback.
/// </summary>
/// <remarks>
/// Validating against the old state is safe because duplicate keys are forbidden (<see cref="TxnKeys"/>): the value
/// that an append reads cannot have been written earlier in the same transaction.
/// </remarks>
/// <param name="kv">The state it runs on.</param>
/// <param name="writer">The writable form of that state while a log entry is applied; null for a read-only run.</param>
internal sealed class TxnRun(KvState kv, KvTransaction? writer) : IDisposable
{
    /// <summary>
    /// For this transaction and each nested one, in the order in which they are reached: whether its comparisons
    /// succeeded, which selects the branch to run.
    /// </summary>
    private readonly List<bool> _path = [];

    private readonly TxnGrowth? _growth = writer is { Quotas.State.Prefixes.Count: > 0 } ? new(writer) : null;

    /// <summary>The reads of more than one key, in the order in which they run.</summary>
    private readonly Queue<(RangeQuery Range, RangePlan Plan)> _ranges = new();

    /// <summary>
    /// The keys that the operations checked so far will write; null in a read-only run, or if no operation has a range.
    /// </summary>
    private KeyRanges? _written;

    private TxnWork? _work;

    private int _pathPosition;

    /// <summary>The number of leases that will be created by the put operations validated so far.</summary>
    private int _grants;

    /// <summary>
    /// The number of the requesting user's existing leases that will be replaced by the new leases counted in
    /// <c>_grants</c>.
    /// </summary>
    private int _replaced;

    /// <summary>
    /// The status of the first failing read. As in etcd, it is reported only if all writes are valid.
    /// </summary>
    private CommandStatus _readStatus;

    /// <returns>The result with which the transaction fails, or null if it can run.</returns>
    public CommandResult? Refuse(Txn txn)
    {
        if (writer?.RefuseWork(txn) is { } refusal)
        {
            return refusal;
        }

        _work = writer?.MeasureWork(txn);
        _written = writer is not null && txn.HasRanges ? new() : null;
        var status = Prepare(txn);
        if (status is not CommandStatus.Ok)
        {
            return writer?.RefusalOf(_work?.Excess) ?? new CommandResult(status, kv.Revision);
        }

        return (_grants == 0 ? null : Writer.RefuseLeases(_grants, _replaced)) ?? writer?.RefusalOf(_growth?.Check());
    }

    public CommandResult Execute(Txn txn)
    {
        if (_pathPosition == 0 && _ranges.Any(IsCounted))
        {
            Writer.Counts = new RangeCounts(_ranges.Where(IsCounted).Select(static read => read.Range), kv);
        }

        var holds = _path[_pathPosition++];
        var branch = holds ? txn.Then : txn.Else;
        var results = new object[branch.Count];
        for (var i = 0; i < results.Length; i++)
        {
            results[i] = Execute(branch[i]);
        }

        return new CommandResult(CommandStatus.Ok, kv.Revision, 0, new TxnResult(holds, results));
    }

    public void Dispose()
    {
        writer?.Counts = null;
        kv.CloseHistory();
    }

    private KvTransaction Writer =>
        writer ?? throw new InvariantException("A transaction that writes must go through the log.");

    private static bool IsCounted((RangeQuery Range, RangePlan Plan) read) =>
        read.Plan is RangePlan.Count or RangePlan.Forward or RangePlan.Backward;

    private CommandStatus Prepare(Txn txn)
    {
        var isOutermost = _path.Count == 0;
        var holds = true;
        foreach (var compare in txn.Compares)
        {
            holds = holds && (_work?.Holds(compare) ?? compare.Holds(kv));
        }

        _path.Add(holds);
        foreach (var operation in holds ? txn.Then : txn.Else)
        {
            if (_work?.Excess is not null)
            {
                break;
            }

            var status = Prepare(operation);
            if (operation.Range is not null)
            {
                _readStatus = _readStatus == CommandStatus.Ok ? status : _readStatus;
            }
            else if (status != CommandStatus.Ok)
            {
                return status;
            }
        }

        return _work?.Excess is not null ? CommandStatus.QuotaExceeded : isOutermost ? _readStatus : CommandStatus.Ok;
    }

    private CommandStatus Prepare(TxnOperation operation)
    {
        if (operation.Txn is { } nested)
        {
            return Prepare(nested);
        }

        if (operation.Range is { } range)
        {
            return Prepare(range);
        }

        if (operation.TryGetPutKey(out var key))
        {
            _written?.Add(key, default);
            if (operation.Put is not { KeepsValue: false, ReturnPrevious: false })
            {
                _work?.AddValue(key);
            }
        }

        if (operation.Put is { } put)
        {
            _growth?.AddWrite(put.Key, put.KeepsValue ? null : put.Value.Length);
            _replaced += put.TtlSeconds != 0 && Writer.HasOwnLease(put.Key.Span) ? 1 : 0;
            _grants += put.TtlSeconds != 0 ? 1 : 0;
            return put.TtlSeconds != 0 && !Writer.HasCapacityForLeases(_grants)
                ? CommandStatus.TooManyLeases
                : put.Check(Writer);
        }

        if (operation.Append is { } append)
        {
            var status = append.Check(Writer, out var length);
            _growth?.AddWrite(append.Key, length);
            return status;
        }

        // The decoder sets exactly one of the operation's properties, and all the others were handled above.
        var delete = operation.DeleteRange!;
        _growth?.AddDelete(delete);
        _work?.AddDelete(delete, _written);
        _written?.Add(delete.Key, delete.RangeEnd);
        return CommandStatus.Ok;
    }

    private CommandStatus Prepare(RangeQuery range)
    {
        if (range.AtRevision > kv.Revision)
        {
            return CommandStatus.FutureRevision;
        }

        // As in etcd, a negative revision inside a transaction is reported as compacted, although a read outside a
        // transaction treats it as the latest revision.
        if (range.AtRevision != 0 && range.AtRevision < kv.CompactedRevision)
        {
            return CommandStatus.Compacted;
        }

        var plan = PlanOf(range);
        if (plan is RangePlan.View or RangePlan.Backward)
        {
            kv.OpenHistory(); // Open the view now, because it must be opened before the transaction's first write.
        }

        if (!range.RangeEnd.IsEmpty)
        {
            _ranges.Enqueue((range, plan));
        }

        _work?.AddRead(range, plan, _written);
        return CommandStatus.Ok;
    }

    private RangePlan PlanOf(RangeQuery range) => range switch
    {
        { AtRevision: > 0 } => RangePlan.View,
        { RangeEnd.IsEmpty: true } or { Within: not null } or { VisitMax: < long.MaxValue } => RangePlan.Scan,
        _ when writer is null => RangePlan.View,
        { CountOnly: true } => RangePlan.Count,
        { HasLimit: true, IsSorted: false } => RangePlan.Forward,
        { HasLimit: true, SortTarget: SortTarget.Key, IsFiltered: false }
            when _written?.Overlaps(range.Key, range.RangeEnd) is false => RangePlan.Backward,
        _ => RangePlan.Scan,
    };

    private object Execute(TxnOperation operation) => operation switch
    {
        { Txn: { } nested } => Execute(nested),
        { Range: { } range } => Execute(range, range.RangeEnd.IsEmpty ? PlanOf(range) : _ranges.Dequeue().Plan),
        { Put: { } put } => put.ApplyChecked(Writer),
        { Append: { } append } => append.ApplyChecked(Writer),
        // An operation has exactly one non-null property, and DeleteRange is the only one left.
        _ => operation.DeleteRange!.Apply(Writer),
    };

    private RangeResult Execute(RangeQuery range, RangePlan plan)
    {
        var isCounted = IsCounted((range, plan));
        var query = isCounted ? range with { SkipsCount = true } : range;
        var result = plan switch
        {
            RangePlan.Count => new RangeResult(CommandStatus.Ok, kv.Revision, kv.CompactedRevision, [], 0, false),
            RangePlan.Scan or RangePlan.Forward => query.Execute(kv),
            _ => query.Execute(kv.OpenHistory(), ref kv.Budget) with { Revision = kv.Revision },
        };

        // Execute(Txn) sets Counts before the first operation if any range is counted, so it is not null here.
        return isCounted ? result with { Count = Writer.Counts!.Of(range) } : result;
    }
}

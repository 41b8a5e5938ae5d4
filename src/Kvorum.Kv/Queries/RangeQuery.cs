namespace Kvorum.Kv;

public enum SortOrder : byte
{
    None = 0,
    Ascend = 1,
    Descend = 2,
}

public enum SortTarget : byte
{
    Key = 0,
    Version = 1,
    CreateRevision = 2,
    ModRevision = 3,
    Value = 4,
}

/// <summary>A read of a key or a range (etcd v3 API, RangeRequest).</summary>
/// <param name="RangeEnd">
/// The exclusive end. Empty selects a single key, and one zero byte selects every key from <paramref name="Key"/> on.
/// </param>
public sealed record RangeQuery(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd)
{
    /// <summary>The maximum number of rows in one response, and the default limit.</summary>
    public const long LimitMax = 1_000_000;

    /// <summary>
    /// The maximum bytes of keys and values in one response, including a transaction's: 64 MiB. Rows that do not fit
    /// are omitted, and <see cref="RangeResult.HasMore"/> is set.
    /// </summary>
    public const long AnswerBytesMax = 64 << 20;

    /// <summary>The revision to read at; 0 (or less, as in etcd) for the newest.</summary>
    public long AtRevision { get; init; }

    /// <summary>
    /// The maximum number of rows to return. A value below 1 or above <see cref="LimitMax"/> means
    /// <see cref="LimitMax"/>.
    /// </summary>
    public long Limit { get; init; } = LimitMax;

    /// <summary>
    /// The sort direction. <c>None</c> is treated as ascending. Rows are already in ascending key order, so that order
    /// needs no sorting. Rows that compare equal are ordered by key.
    /// </summary>
    public SortOrder SortOrder { get; init; }

    public SortTarget SortTarget { get; init; }

    /// <summary>Whether to return only keys and metadata, with empty values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to return only the count, without rows.</summary>
    public bool CountOnly { get; init; }

    /// <summary>
    /// The maximum number of rows to examine, in key order. It bounds the cost of the read, and also caps the count.
    /// </summary>
    internal long VisitMax { get; init; } = long.MaxValue;

    /// <summary>
    /// Whether the caller does not need <see cref="RangeResult.Count"/>. If true, a read in ascending or descending key
    /// order can stop as soon as the response is full. This property is not encoded in log entries.
    /// </summary>
    public bool SkipsCount { get; init; }

    /// <summary>
    /// An optional callback that reserves memory before each row is copied. Its arguments are the total number of rows
    /// and bytes that the read would hold with that row. Once it returns false, no more rows are copied, and the caller
    /// must ignore the result. The callback is still called for the remaining rows, so that the caller learns how much
    /// memory is needed. This property is not encoded in log entries.
    /// </summary>
    internal Func<int, long, bool>? TryReserve { get; init; }

    /// <summary>
    /// If set, a range read visits and counts only the keys inside these sorted, disjoint ranges. This property is not
    /// encoded in log entries, and is ignored when a transaction reads at the latest revision.
    /// </summary>
    internal IEnumerable<KeyPermission>? Within { get; init; }

    /// <summary>Leave out rows last written before this revision.</summary>
    public long ModRevisionMin { get; init; }

    /// <summary>Leave out rows last written after this revision; 0 for no bound, as in etcd.</summary>
    public long ModRevisionMax { get; init; } = long.MaxValue;

    /// <summary>Leave out rows created before this revision.</summary>
    public long CreateRevisionMin { get; init; }

    /// <summary>Leave out rows created after this revision; 0 for no bound, as in etcd.</summary>
    public long CreateRevisionMax { get; init; } = long.MaxValue;

    internal bool HasLimit => Limit is > 0 and < LimitMax;

    internal bool IsSorted => SortTarget != SortTarget.Key || SortOrder == SortOrder.Descend;

    internal bool IsFiltered => this is not
    {
        ModRevisionMin: <= 0, ModRevisionMax: 0 or long.MaxValue,
        CreateRevisionMin: <= 0, CreateRevisionMax: 0 or long.MaxValue,
    };

    /// <summary>Every key that starts with <paramref name="prefix"/>; an empty prefix means all keys.</summary>
    public static RangeQuery Prefix(ReadOnlyMemory<byte> prefix) =>
        new(prefix.IsEmpty ? new byte[] { 0 } : prefix, Ranges.EndOfPrefix(prefix.Span));

    /// <summary>Whether <paramref name="candidate"/> lies in the range given by etcd's key and range_end.</summary>
    public static bool Contains(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd, ReadOnlySpan<byte> candidate) =>
        Ranges.Contains(key, rangeEnd, candidate);

    /// <summary>Executes the query on a view. Thread-safe.</summary>
    internal RangeResult Execute(IEngineView view) => Execute(view, long.MaxValue);

    /// <summary>
    /// Executes the query on a view. Rows beyond the memory limit are omitted, and <see cref="RangeResult.HasMore"/> is
    /// then set.
    /// </summary>
    internal RangeResult Execute(IEngineView view, long memoryBytesMax)
    {
        var budget = ResponseBudget.Of(memoryBytesMax);
        return Execute(view, ref budget);
    }

    internal bool Passes(in RowHeader header) =>
        header.Mod.Main >= ModRevisionMin
        && (header.Mod.Main <= ModRevisionMax || ModRevisionMax == 0)
        && header.CreateRevision >= CreateRevisionMin
        && (header.CreateRevision <= CreateRevisionMax || CreateRevisionMax == 0);

    /// <summary>The number of key and value bytes that the query copies for a row.</summary>
    internal int BytesOf(in Row row) =>
        row.Key.Length + (KeysOnly && SortTarget != SortTarget.Value ? 0 : row.ValueLength);

    internal void Scan<TVisitor>(IEngineView view, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor
    {
        if (!RangeEnd.IsEmpty)
        {
            view.Scan(Ranges.Of(Key.Span, RangeEnd.Span), atRevision, ref visitor);
        }
        else if (view.TryGet(Key.Span, atRevision, out var row))
        {
            visitor.Visit(row);
        }
    }

    internal RangeResult Execute(IEngineView view, ref ResponseBudget budget)
    {
        var atRevision = AtRevision <= 0 ? view.Revision : AtRevision;
        if (atRevision > view.Revision)
        {
            return new RangeResult(CommandStatus.FutureRevision, view.Revision, view.CompactedRevision, [], 0, false);
        }

        if (atRevision < view.CompactedRevision)
        {
            return new RangeResult(CommandStatus.Compacted, view.Revision, view.CompactedRevision, [], 0, false);
        }

        if (Within is not null && !RangeEnd.IsEmpty)
        {
            var parts = new RangeCollector(this, budget);
            foreach (var (_, from, to) in Within)
            {
                var key = from.Span.SequenceCompareTo(Key.Span) > 0 ? from.Span : Key.Span;
                var end = to.Span is not [0] && Contains([], RangeEnd.Span, to.Span) ? to.Span : RangeEnd.Span;
                if (Contains(key, end, key) && parts.WantsMore)
                {
                    view.Scan(Ranges.Of(key, end), atRevision, ref parts);
                }
            }

            return parts.ToResult(view.Revision, view.CompactedRevision, ref budget);
        }

        if (!RangeEnd.IsEmpty && (SortTarget is SortTarget.Key || CountOnly)
            && (SkipsCount || VisitMax == long.MaxValue) && ReadPage(view, atRevision, ref budget) is { } page)
        {
            return page;
        }

        var collector = new RangeCollector(this, budget);
        Scan(view, atRevision, ref collector);
        return collector.ToResult(view.Revision, view.CompactedRevision, ref budget);
    }

    /// <summary>Executes the query inside a transaction, where it sees the writes of earlier operations.</summary>
    internal RangeResult Execute(KvState kv)
    {
        var collector = new RangeCollector(this, kv.Budget);
        if (RangeEnd.IsEmpty)
        {
            if (kv.TryGet(Key.Span, out var row))
            {
                collector.Visit(row);
            }
        }
        else
        {
            kv.Scan(Ranges.Of(Key.Span, RangeEnd.Span), ref collector);
        }

        return collector.ToResult(kv.Revision, kv.CompactedRevision, ref kv.Budget);
    }

    /// <summary>
    /// Reads a page in key order without scanning the rest of the range, and gets the total count from the engine.
    /// </summary>
    /// <returns>Null if the range has to be scanned and sorted.</returns>
    private RangeResult? ReadPage(IEngineView view, long atRevision, ref ResponseBudget budget)
    {
        var range = Ranges.Of(Key.Span, RangeEnd.Span);
        if (CountOnly)
        {
            return VisitMax < long.MaxValue ? null : new RangeResult(
                CommandStatus.Ok, view.Revision, view.CompactedRevision, [], view.Count(range, atRevision), false);
        }

        var rows = new RangeCollector(this with { SortOrder = SortOrder.None, SkipsCount = true }, budget);
        if (!IsSorted)
        {
            view.Scan(range, atRevision, ref rows);
        }
        else if (!(HasLimit || SkipsCount) || !view.TryScanBackward(range, atRevision, ref rows))
        {
            return null;
        }

        var page = rows.ToResult(view.Revision, view.CompactedRevision, ref budget);
        return page.HasMore && !SkipsCount ? page with { Count = view.Count(range, atRevision) } : page;
    }
}

/// <summary>The result of a range query.</summary>
/// <param name="Status">Ok, Compacted or FutureRevision.</param>
/// <param name="Revision">The store's revision when the query ran.</param>
/// <param name="CompactedRevision">The oldest revision readable; 0 when never compacted.</param>
/// <param name="Rows">The rows, at most the limit.</param>
/// <param name="Count">
/// The number of keys in the range. As in etcd, it ignores the limit and the revision filters.
/// </param>
/// <param name="HasMore">Whether rows were omitted because of a limit.</param>
public sealed record RangeResult(
    CommandStatus Status,
    long Revision,
    long CompactedRevision,
    IReadOnlyList<KeyValue> Rows,
    long Count,
    bool HasMore);

namespace Kvorum.Kv;

/// <summary>
/// Reads a key range at one revision in several calls, without keeping any rows in memory between the calls. Each call
/// may use a different engine view, provided that the revision has not been compacted in that view. A copy of the
/// cursor continues independently of the original.
/// </summary>
/// <param name="query">
/// The range to read, in ascending or descending key order. The size limits of a single response do not apply.
/// </param>
internal struct RangeCursor(RangeQuery query, long revision)
{
    /// <summary>
    /// The maximum number of rows that one call of <c>Read</c> examines. This limits the call's duration if the visitor
    /// never stops the scan, for example because all rows are filtered out.
    /// </summary>
    private const int VisitsPerStepMax = 16_384;

    /// <summary>The key at which the next step begins.</summary>
    private byte[]? _next;

    private long _visited;
    private long _rowsLeft = query.Limit > 0 ? query.Limit : long.MaxValue;

    public bool IsDone { readonly get; private set; }

    /// <summary>Whether rows were omitted because of the query's limit.</summary>
    public bool HasMore { readonly get; private set; }

    /// <summary>
    /// Passes the next rows of the range to the visitor. If the visitor stops at a row, the next call starts with that
    /// row.
    /// </summary>
    /// <exception cref="NotSupportedException">
    /// The order is descending, and the engine cannot scan backward.
    /// </exception>
    public void Read<TVisitor>(IEngineView view, ref TVisitor visitor)
        where TVisitor : IRowVisitor
    {
        var step = new Step<TVisitor>(query, _rowsLeft, visitor);
        var range = Ranges.Of(query.Key.Span, query.RangeEnd.Span);
        if (query.SortOrder is not SortOrder.Descend)
        {
            view.Scan(_next is null ? range : Ranges.Of(_next, query.RangeEnd.Span), revision, ref step);
        }
        else if (!view.TryScanBackward(
            _next is null ? range : KeyRange.Between(range.Start, (byte[])[.. _next, 0]), revision, ref step))
        {
            throw new NotSupportedException("The engine cannot scan backward.");
        }

        visitor = step.Visitor;
        _next = step.Next;
        HasMore = step.HasMore;
        IsDone = step.Next is null;
        _rowsLeft -= step.Rows;
        _visited += step.Visited;
    }

    /// <summary>The <see cref="RangeResult.Count"/> of the whole range.</summary>
    public readonly long Count(IEngineView view) => (IsDone && !HasMore) || query.SkipsCount
        ? _visited + (HasMore ? 1 : 0)
        : view.Count(Ranges.Of(query.Key.Span, query.RangeEnd.Span), revision);

    private struct Step<TVisitor>(RangeQuery query, long rowsMax, TVisitor visitor) : IRowVisitor
        where TVisitor : IRowVisitor
    {
        public TVisitor Visitor = visitor;
        public byte[]? Next;
        public bool HasMore;
        public int Rows;
        public int Visited;

        public bool Visit(in Row row)
        {
            var isWanted = query.Passes(row.Header);
            HasMore = isWanted && Rows == rowsMax;
            if (HasMore || Visited == VisitsPerStepMax || (isWanted && !Visitor.Visit(row)))
            {
                Next = HasMore ? null : row.Key.ToArray();
                return false;
            }

            Visited++;
            Rows += isWanted ? 1 : 0;
            return true;
        }
    }
}

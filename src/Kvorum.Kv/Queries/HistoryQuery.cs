namespace Kvorum.Kv;

/// <summary>A watch event: one change of a key.</summary>
/// <param name="Row">The written row. For a delete, only the key and the mod revision are set.</param>
public sealed record KeyEvent(KeyValue Row, bool IsDelete)
{
    /// <summary>The revision of the change.</summary>
    public long Revision => Row.ModRevision;

    /// <summary>The approximate memory of the event: its key, its value and a fixed overhead.</summary>
    public int Bytes => Row.Key.Length + Row.Value.Length + 128;

    /// <summary>Creates an event from a copy of a stored row.</summary>
    internal static KeyEvent Of(in Row row) => row.Header.IsTombstone
        ? new KeyEvent(new KeyValue(row.Key.ToArray(), [], 0, row.Header.Mod.Main, 0, 0), IsDelete: true)
        : new KeyEvent(KeyValue.Of(row, row.CopyValue()), IsDelete: false);
}

/// <summary>Reads the changes of a key range since a revision from the store, oldest first.</summary>
/// <param name="RangeEnd">etcd's range_end, as in <see cref="RangeQuery"/>.</param>
/// <param name="FromRevision">The first revision wanted.</param>
internal sealed record HistoryQuery(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd, long FromRevision)
{
    /// <summary>
    /// The default limit on the event bytes of one read: 16 MiB. A revision is never split, however large it is.
    /// </summary>
    public const int BytesMax = 16 << 20;

    /// <summary>
    /// The initial work limit of a scan by revision. After skipping this many changes to keys outside the range, the
    /// query tries a scan by key.
    /// </summary>
    private const int FirstSkipsMax = 1_024;

    /// <summary>
    /// The relative cost of the two ways to scan history. Examining one row in a scan by key costs about as much as
    /// skipping this many changes in a scan by revision.
    /// </summary>
    private const int SkipsPerStep = 16;

    public bool SkipsPuts { get; init; }

    public bool SkipsDeletes { get; init; }

    /// <summary>
    /// The size limit, in bytes, for the events of a single revision; see <see cref="HistoryResult.IsNextTooLarge"/>.
    /// </summary>
    public long RevisionBytesMax { get; init; } = long.MaxValue;

    /// <summary>Reads the events from a view. Thread-safe.</summary>
    /// <returns>
    /// The events in revision order, and the revision up to which they are complete; null if the start revision is
    /// compacted.
    /// </returns>
    public HistoryResult? Execute(IEngineView view, int bytesMax = BytesMax)
    {
        if (FromRevision < view.CompactedRevision)
        {
            return null;
        }

        if (FromRevision > view.Revision)
        {
            return new HistoryResult([], view.Revision); // A future revision has no events yet.
        }

        // History can be scanned in two ways. A scan by revision examines the changes to all keys, and a scan by key
        // examines all versions of the keys in the range. Which is cheaper is not known in advance, so try them
        // alternately, with a larger work limit each time.
        ReadOnlySpan<byte> afterKey = RangeEnd.IsEmpty ? [.. Key.Span, 0] : default;
        var range = RangeEnd.IsEmpty ? KeyRange.Between(Key.Span, afterKey) : Ranges.Of(Key.Span, RangeEnd.Span);
        var found = new HistoryResult([], Math.Max(FromRevision, 1) - 1);
        for (long skips = FirstSkipsMax; ; skips *= 4)
        {
            var visitor = new Visitor(this, bytesMax, found.Events, isByRevision: true);
            var completeTo = view.ScanChanges(range, found.CompleteTo + 1, skips, ref visitor);
            found = completeTo is null ? found : visitor.ToResult(completeTo.Value);
            if (visitor.IsFull || completeTo == view.Revision)
            {
                return found;
            }

            var steps = completeTo is null ? long.MaxValue : skips / SkipsPerStep;
            if (ContinueByKey(view, range, found, bytesMax, steps) is { } complete)
            {
                return complete;
            }
        }
    }

    /// <summary>Extends a partial result to the view's revision, by scanning the history in key order.</summary>
    /// <returns>The extended result; null if the scan would exceed its work budget, <paramref name="steps"/>.</returns>
    private HistoryResult? ContinueByKey(
        IEngineView view, in KeyRange range, HistoryResult found, int bytesMax, long steps)
    {
        var visitor = new Visitor(this, bytesMax, found.Events, isByRevision: false) { ResumeAt = [.. range.Start] };
        while (visitor.ResumeAt is { } start)
        {
            visitor.ResumeAt = null;
            var rest = range.IsUnbounded ? KeyRange.From(start) : KeyRange.Between(start, range.End);
            if (!view.TryScanHistory(rest, found.CompleteTo + 1, ref steps, ref visitor))
            {
                return null;
            }
        }

        return visitor.ToResult(view.Revision);
    }

    /// <summary>
    /// Converts scanned rows, which may arrive in key order, to events sorted by revision. If the events exceed the
    /// size limit, the latest revisions are dropped, so that the result has no gaps.
    /// </summary>
    /// <param name="earlier">The events already found for the revisions before the start of this scan.</param>
    private struct Visitor(HistoryQuery query, int bytesMax, IReadOnlyList<KeyEvent> earlier, bool isByRevision)
        : IRowVisitor
    {
        /// <summary>
        /// After skipping this many unwanted versions of one key, the scan restarts at the next key. A restart costs
        /// about as much as skipping this many versions.
        /// </summary>
        private const int PassedVersionsMax = 64;

        private readonly List<(KeyEvent Event, int Sub)> _events = [.. earlier.Select(static (one, sub) => (one, sub))];
        private long _bytes = earlier.Sum(static one => (long)one.Bytes);
        private long _truncateAbove = isByRevision ? bytesMax : 2L * bytesMax;
        private long _truncatedFrom = long.MaxValue;
        private long _passedVersion;
        private int _passed;

        /// <summary>The key at which the next scan starts; null if none is needed.</summary>
        public byte[]? ResumeAt { get; set; }

        public readonly bool IsFull => _truncatedFrom != long.MaxValue;

        public bool Visit(in Row row)
        {
            if (row.Header.Mod.Main >= _truncatedFrom)
            {
                _passed = row.Header.Version == _passedVersion + 1 ? _passed + 1 : 0;
                _passedVersion = row.Header.Version;
                ResumeAt = _passed < PassedVersionsMax ? null : [.. row.Key, 0];
                return ResumeAt is null && !isByRevision;
            }

            if (row.Header.IsTombstone ? query.SkipsDeletes : query.SkipsPuts)
            {
                return true;
            }

            var found = KeyEvent.Of(row);
            _events.Add((found, row.Header.Mod.Sub));
            _bytes += found.Bytes;
            if (_bytes > _truncateAbove || _bytes - bytesMax > query.RevisionBytesMax)
            {
                Truncate();
            }

            return true;
        }

        /// <param name="completeTo">The revision up to which the scan has visited every row.</param>
        public HistoryResult ToResult(long completeTo)
        {
            Truncate();
            return new HistoryResult(
                [.. _events.Select(static one => one.Event).TakeWhile(one => one.Revision <= completeTo)],
                Math.Min(completeTo, _truncatedFrom - 1))
            {
                IsNextTooLarge = _events.Count == 0 && IsFull,
            };
        }

        private void Truncate()
        {
            _events.Sort(static (a, b) => a.Event.Revision != b.Event.Revision
                ? a.Event.Revision.CompareTo(b.Event.Revision)
                : a.Sub.CompareTo(b.Sub));
            long bytes = 0;
            for (var i = 0; i < _events.Count; i++)
            {
                bytes += _events[i].Event.Bytes;
                var isFirst = _events[i].Event.Revision == _events[0].Event.Revision;
                if (bytes <= (isFirst ? query.RevisionBytesMax : bytesMax))
                {
                    continue;
                }

                // Drop the entire revision that exceeds the limit, and all later ones.
                _truncatedFrom = _events[i].Event.Revision;
                var from = i;
                while (from > 0 && _events[from - 1].Event.Revision == _truncatedFrom)
                {
                    bytes -= _events[from].Event.Bytes;
                    from--;
                }

                bytes -= _events[from].Event.Bytes;
                _events.RemoveRange(from, _events.Count - from);
                break;
            }

            // The events of a single revision may exceed bytesMax even after truncation. Raise the size that triggers
            // the next truncation, so that the events are not sorted again for every further row of that revision.
            _bytes = bytes;
            _truncateAbove = Math.Max(2L * bytesMax, 2 * bytes);
        }
    }
}

/// <summary>The result of a <see cref="HistoryQuery"/>.</summary>
/// <param name="CompleteTo">No event up to this revision is missing.</param>
internal sealed record HistoryResult(IReadOnlyList<KeyEvent> Events, long CompleteTo)
{
    /// <summary>
    /// Whether the result is empty because the events of the next revision are larger than
    /// <see cref="HistoryQuery.RevisionBytesMax"/>.
    /// </summary>
    public bool IsNextTooLarge { get; init; }
}

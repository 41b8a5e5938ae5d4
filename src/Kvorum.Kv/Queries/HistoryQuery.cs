namespace Kvorum.Kv;

/// <summary>One change of a key, as a watcher is told.</summary>
/// <param name="Row">The key as written; after a delete its key and the revision of the delete, nothing else.</param>
public sealed record KeyEvent(KeyValue Row, bool IsDelete)
{
    /// <summary>The revision at which it happened.</summary>
    public long Revision => Row.ModRevision;

    /// <summary>What it weighs, about: its key, its value and what is around them.</summary>
    public int Bytes => Row.Key.Length + Row.Value.Length + 128;

    /// <summary>A copy of a stored row.</summary>
    public static KeyEvent Of(in Row row) => row.Header.IsTombstone
        ? new KeyEvent(new KeyValue(row.Key.ToArray(), [], 0, row.Header.Mod.Main, 0, 0), IsDelete: true)
        : new KeyEvent(KeyValue.Of(row, row.CopyValue()), IsDelete: false);
}

/// <summary>Changes of a range since a revision, read from the store, oldest first.</summary>
/// <param name="RangeEnd">As in <see cref="RangeQuery"/>.</param>
/// <param name="FromRevision">The first revision wanted.</param>
public sealed record HistoryQuery(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd, long FromRevision)
{
    /// <summary>The most bytes of events read at once, 16 MiB; one revision is never cut, however large.</summary>
    public const int BytesMax = 16 << 20;

    /// <summary>So many changes of other keys are skipped before the range is first tried by key.</summary>
    private const int FirstSkipsMax = 1_024;

    /// <summary>Examining a row by key costs about as much as skipping this many changes.</summary>
    private const int SkipsPerStep = 16;

    public bool SkipsPuts { get; init; }

    public bool SkipsDeletes { get; init; }

    /// <summary>The most bytes of one revision's events; see <see cref="HistoryResult.IsNextTooLarge"/>.</summary>
    public long RevisionBytesMax { get; init; } = long.MaxValue;

    /// <summary>Runs on a view, on any thread.</summary>
    /// <returns>
    /// The events in the order in which they happened, and the revision up to which they are complete; null when a
    /// part of what is wanted is compacted.
    /// </returns>
    public HistoryResult? Execute(IEngineView view, int bytesMax = BytesMax)
    {
        if (FromRevision < view.CompactedRevision)
        {
            return null;
        }

        if (FromRevision > view.Revision)
        {
            return new HistoryResult([], view.Revision); // Rows need not be looked at to know that.
        }

        // By revision it costs the changes of all keys, and by key the rows of the range. Which is less is unknown, so
        // the two take turns with growing limits.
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
            if (ContinueByKey(view, range, found, bytesMax, steps) is { } whole)
            {
                return whole;
            }
        }
    }

    /// <returns>Null if it takes more steps.</returns>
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
    /// Rows may come by key, and events leave by revision. When there are more than fit, the newest revisions are
    /// thrown out, so that what is kept is complete from the start.
    /// </summary>
    /// <param name="earlier">The events of the revisions before the scan's first.</param>
    private struct Visitor(HistoryQuery query, int bytesMax, IReadOnlyList<KeyEvent> earlier, bool isByRevision)
        : IRowVisitor
    {
        /// <summary>Passing this many versions costs about as much as starting a scan at the next key.</summary>
        private const int PassedVersionsMax = 64;

        private readonly List<(KeyEvent Event, int Sub)> _events = [.. earlier.Select(static (one, sub) => (one, sub))];
        private long _bytes = earlier.Sum(static one => (long)one.Bytes);
        private long _cutAbove = isByRevision ? bytesMax : 2L * bytesMax;
        private long _cutFrom = long.MaxValue;
        private long _passedVersion;
        private int _passed;

        /// <summary>The key at which the next scan starts; null if none is needed.</summary>
        public byte[]? ResumeAt { get; set; }

        public readonly bool IsFull => _cutFrom != long.MaxValue;

        public bool Visit(in Row row)
        {
            if (row.Header.Mod.Main >= _cutFrom)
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
            if (_bytes > _cutAbove || _bytes - bytesMax > query.RevisionBytesMax)
            {
                Cut();
            }

            return true;
        }

        /// <param name="completeTo">The last revision of which the scan has visited every row.</param>
        public HistoryResult ToResult(long completeTo)
        {
            Cut();
            return new HistoryResult(
                [.. _events.Select(static one => one.Event).TakeWhile(one => one.Revision <= completeTo)],
                Math.Min(completeTo, _cutFrom - 1))
            {
                IsNextTooLarge = _events.Count == 0 && IsFull,
            };
        }

        private void Cut()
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

                // The revision in which it becomes too much goes as a whole.
                _cutFrom = _events[i].Event.Revision;
                var from = i;
                while (from > 0 && _events[from - 1].Event.Revision == _cutFrom)
                {
                    bytes -= _events[from].Event.Bytes;
                    from--;
                }

                bytes -= _events[from].Event.Bytes;
                _events.RemoveRange(from, _events.Count - from);
                break;
            }

            // One revision may be larger than all that fits: it is not sorted again for each of its rows.
            _bytes = bytes;
            _cutAbove = Math.Max(2L * bytesMax, 2 * bytes);
        }
    }
}

/// <summary>What <see cref="HistoryQuery"/> found.</summary>
/// <param name="CompleteTo">No event up to this revision is missing.</param>
public sealed record HistoryResult(IReadOnlyList<KeyEvent> Events, long CompleteTo)
{
    /// <summary>There are no events, as the next revision passes <see cref="HistoryQuery.RevisionBytesMax"/>.</summary>
    public bool IsNextTooLarge { get; init; }
}

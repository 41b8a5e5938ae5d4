using System.Buffers;
using System.Runtime.InteropServices;
using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The keys that changed in a range, in revision order. The store is ordered by key, so a watcher that is far behind
/// would scan its whole range for every batch. With a plan it scans once and then looks up each row.
/// </summary>
internal sealed class HistoryPlan : IRowVisitor
{
    /// <summary>A smaller plan would save too few scans.</summary>
    public const long BytesMin = 256 * 1024;

    private const int ChangeBytes = 24;

    private readonly WatchOptions _options;
    private readonly long _bytesMax;
    private readonly List<Change> _changes = [];
    private ArrayBufferWriter<byte> _keys = new();
    private long _nextRevision;
    private int _next;

    /// <summary>Covers as many revisions as fit in <paramref name="bytesMax"/>.</summary>
    public HistoryPlan(IEngineView view, WatchOptions options, long fromRevision, long bytesMax)
    {
        (_options, _bytesMax, _nextRevision, CompleteTo) = (options, bytesMax, fromRevision, view.Revision);
        var visitor = this;
        var (key, end) = (options.Key, options.RangeEnd);
        var range = end.Span is [0] ? KeyRange.From(key.Span) : KeyRange.Between(key.Span, end.Span);
        view.ScanHistory(range, fromRevision, ref visitor);
        CollectionsMarshal.AsSpan(_changes).Sort();
        _changes.TrimExcess();
    }

    /// <summary>The last revision that it covers.</summary>
    public long CompleteTo { get; private set; }

    public long Bytes => ((long)_changes.Capacity * ChangeBytes) + _keys.Capacity;

    public bool Visit(in Row row)
    {
        var isDelete = row.Header.IsTombstone;
        if (row.Header.Mod.Main <= CompleteTo && !(isDelete ? _options.SkipsDeletes : _options.SkipsPuts))
        {
            var (main, sub) = row.Header.Mod;
            _changes.Add(new Change(main, sub, _keys.WrittenCount, row.Key.Length, isDelete));
            _keys.Write(row.Key);
            if (2 * (((long)_changes.Count * ChangeBytes) + _keys.WrittenCount) > _bytesMax) // The buffers double.
            {
                DropNewerHalf();
            }
        }

        return CompleteTo >= _nextRevision;
    }

    /// <summary>The next whole revisions, as <see cref="HistoryQuery"/> would return them.</summary>
    /// <returns>Null if the plan cannot provide them; it is then of no further use.</returns>
    public HistoryResult? Read(IEngineView view, long fromRevision, int bytesMax)
    {
        if (fromRevision != _nextRevision || fromRevision < view.CompactedRevision || view.Revision < CompleteTo)
        {
            return null;
        }

        List<KeyEvent> events = [];
        var (bytes, completeTo) = (0L, CompleteTo);
        for (var i = _next; i < _changes.Count && completeTo == CompleteTo; i++)
        {
            if (Load(view, _changes[i]) is not { } found)
            {
                return null;
            }

            events.Add(found);
            bytes += found.Bytes;
            completeTo = bytes > bytesMax ? found.Revision - 1 : completeTo;
        }

        events.RemoveAll(found => found.Revision > completeTo);
        (_next, _nextRevision) = (_next + events.Count, completeTo + 1);
        return events.Count == 0 ? null : new HistoryResult(events, completeTo);
    }

    private KeyEvent? Load(IEngineView view, Change change)
    {
        var key = _keys.WrittenSpan.Slice(change.KeyAt, change.KeyLength);
        if (change.IsDelete)
        {
            return new KeyEvent(new KeyValue(key.ToArray(), [], 0, change.Main, 0, 0), IsDelete: true);
        }

        return view.TryGet(key, change.Main, out var row) && row.Header.Mod == new Revision(change.Main, change.Sub)
            ? KeyEvent.Of(row)
            : null;
    }

    private void DropNewerHalf()
    {
        CollectionsMarshal.AsSpan(_changes).Sort();
        CompleteTo = _changes[_changes.Count / 2].Main - 1;
        _changes.RemoveAll(change => change.Main > CompleteTo);
        var kept = new ArrayBufferWriter<byte>();
        foreach (ref var change in CollectionsMarshal.AsSpan(_changes))
        {
            kept.Write(_keys.WrittenSpan.Slice(change.KeyAt, change.KeyLength));
            change = change with { KeyAt = kept.WrittenCount - change.KeyLength };
        }

        _keys = kept;
    }

    private readonly record struct Change(long Main, int Sub, int KeyAt, int KeyLength, bool IsDelete)
        : IComparable<Change>
    {
        public int CompareTo(Change other) => Main != other.Main ? Main.CompareTo(other.Main) : Sub - other.Sub;
    }
}

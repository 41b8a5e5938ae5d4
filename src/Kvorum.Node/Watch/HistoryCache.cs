using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Caches the results of recent history scans, so that watchers of the same range can share them. This matters because
/// a scan may have to skip many changes to other keys, and many watchers resume at once after a failover. Thread-safe.
/// </summary>
internal sealed class HistoryCache(long bytesMax)
{
    public const int ScansMax = 64;

    private readonly Lock _lock = new();

    /// <summary>The cached scans, oldest first.</summary>
    private readonly List<Scan> _scans = [];

    private long _bytes;

    /// <returns>Null unless a scan with the same range and filters covers the revision.</returns>
    public HistoryResult? Find(WatchOptions options, long fromRevision, IEngineView view)
    {
        Scan? scan;
        lock (_lock)
        {
            scan = _scans.FindLast(one => one.Covers(fromRevision, view) && one.Matches(options));
        }

        return scan is null
            ? null
            : scan.Result with { Events = [.. scan.Result.Events.SkipWhile(found => found.Revision < fromRevision)] };
    }

    public void Add(WatchOptions options, long fromRevision, IEngineView view, HistoryResult result)
    {
        var bytes = options.Key.Length + options.RangeEnd.Length + result.Events.Sum(found => (long)found.Bytes);
        if (bytes > bytesMax || fromRevision > result.CompleteTo)
        {
            return;
        }

        lock (_lock)
        {
            _scans.Add(new Scan(options, fromRevision, view.CompactedRevision, result, bytes));
            _bytes += bytes;
            while (_bytes > bytesMax || _scans.Count > ScansMax)
            {
                _bytes -= _scans[0].Bytes;
                _scans.RemoveAt(0);
            }
        }
    }

    private sealed record Scan(
        WatchOptions Options, long FromRevision, long CompactedRevision, HistoryResult Result, long Bytes)
    {
        public bool Covers(long revision, IEngineView view) =>
            FromRevision <= revision && revision <= Result.CompleteTo && Result.CompleteTo <= view.Revision
            && CompactedRevision == view.CompactedRevision;

        public bool Matches(WatchOptions other) =>
            (Options.SkipsPuts, Options.SkipsDeletes, Options.HistoryBytesMax)
                == (other.SkipsPuts, other.SkipsDeletes, other.HistoryBytesMax)
            && Options.Key.Span.SequenceEqual(other.Key.Span)
            && Options.RangeEnd.Span.SequenceEqual(other.RangeEnd.Span);
    }
}

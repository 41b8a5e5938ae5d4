using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Reads past events from the store for watchers that have fallen behind. Thread-safe, but each watcher may have only
/// one read in progress.
/// </summary>
internal sealed class HistoryReader(ReadableEngine readable, long cacheBytesMax)
{
    private readonly Lock _largeRead = new();
    private readonly HistoryCache _cache = new(cacheBytesMax);

    /// <returns>Null if the watcher's next revision is compacted.</returns>
    public HistoryResult? Read(Watcher watcher, IEngineView view)
    {
        if (_cache.Find(watcher.Options, watcher.Next, view) is { } shared)
        {
            return shared;
        }

        var found = Query(watcher, view, (int)Math.Min(watcher.Options.HistoryBytesMax, readable.ResponseBytesMax / 4));
        if (found is { IsNextTooLarge: false } && found.CompleteTo == view.Revision
            && !watcher.Options.RangeEnd.IsEmpty)
        {
            _cache.Add(watcher.Options, watcher.Next, view, found);
        }

        return found;
    }

    /// <summary>
    /// Reads a watcher's next events. A large revision is read under a lock, by one watcher at a time, because many
    /// watchers may need that revision at the same moment.
    /// </summary>
    private HistoryResult? Query(Watcher watcher, IEngineView view, int bytesMax)
    {
        var options = watcher.Options;
        var query = new HistoryQuery(options.Key, options.RangeEnd, watcher.Next)
        {
            SkipsPuts = options.SkipsPuts,
            SkipsDeletes = options.SkipsDeletes,
            RevisionBytesMax = Math.Max(bytesMax, KvLimits.CommandBytesMax),
        };
        var found = query.Execute(view, bytesMax);
        if (found is not { IsNextTooLarge: true })
        {
            return found;
        }

        lock (_largeRead)
        {
            return (query with { RevisionBytesMax = readable.ResponseBytesMax }).Execute(view, bytesMax);
        }
    }
}

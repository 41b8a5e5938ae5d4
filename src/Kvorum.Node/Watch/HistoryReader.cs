using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Reads from the store what watchers have missed. Any thread; one read per watcher at a time.</summary>
/// <param name="planBytesMax">For all <see cref="HistoryPlan"/>s together.</param>
internal sealed class HistoryReader(ReadableEngine readable, long planBytesMax)
{
    private readonly Lock _lock = new();
    private readonly Lock _largeRead = new();
    private readonly HistoryCache _cache = new(planBytesMax / 4);
    private long _planBytesLeft = planBytesMax;

    /// <returns>Null if the watcher's next revision is compacted.</returns>
    public HistoryResult? Read(Watcher watcher, IEngineView view)
    {
        var bytesMax = (int)Math.Min(watcher.Options.HistoryBytesMax, readable.ResponseBytesMax / 4);
        if (watcher.Plan?.Read(view, watcher.Next, bytesMax) is { } planned)
        {
            if (planned.CompleteTo == watcher.Plan?.CompleteTo)
            {
                Release(watcher);
            }

            return planned;
        }

        var hasFailed = Release(watcher);
        if (_cache.Find(watcher.Options, watcher.Next, view) is { } shared)
        {
            return shared;
        }

        var found = Query(watcher, view, bytesMax);
        if (found is not { IsNextTooLarge: false } || watcher.Options.RangeEnd.IsEmpty)
        {
            return found;
        }

        if (found.CompleteTo == view.Revision)
        {
            _cache.Add(watcher.Options, watcher.Next, view, found);
        }
        else if (!hasFailed)
        {
            Plan(watcher, view, found.CompleteTo + 1);
        }

        return found;
    }

    /// <returns>Whether the watcher had a plan.</returns>
    public bool Release(Watcher watcher)
    {
        lock (_lock)
        {
            var plan = watcher.Plan;
            _planBytesLeft += plan?.Bytes ?? 0;
            watcher.Plan = null;
            return plan is not null;
        }
    }

    /// <summary>A plan gets at most half of the memory that is left, so that other watchers can have one too.</summary>
    private void Plan(Watcher watcher, IEngineView view, long fromRevision)
    {
        long granted;
        lock (_lock)
        {
            granted = _planBytesLeft / 2;
            if (granted < HistoryPlan.BytesMin)
            {
                return;
            }

            _planBytesLeft -= granted;
        }

        HistoryPlan? plan = null;
        try
        {
            plan = new HistoryPlan(view, watcher.Options, fromRevision, granted);
        }
        finally
        {
            lock (_lock)
            {
                watcher.Plan = watcher.IsClosed ? null : plan;
                _planBytesLeft += granted - (watcher.Plan?.Bytes ?? 0);
            }
        }
    }

    /// <summary>Many watchers may need the same large revision at once: they read it one at a time.</summary>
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

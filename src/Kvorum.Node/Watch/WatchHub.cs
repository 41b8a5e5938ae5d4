using System.Runtime.InteropServices;
using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Hands what the state machine wrote to those who watch. The applier puts new events in, a worker of its own finds who
/// wants them, the watchers' owners take them.
/// </summary>
/// <remarks>
/// There is one list of recent events for all. A watcher that keeps up has a short queue into which the worker puts
/// references; one that is new, or whose queue was full, is not in the index: it takes what it lacks from the recent
/// events, or from the store while they do not reach back so far, and joins without a gap when it has them all. So a
/// slow one costs the others nothing, and memory does not grow with what it has missed. While nobody watches, no event
/// is made.
/// </remarks>
internal sealed class WatchHub
{
    /// <summary>A reference in a queue that doubles when it is full.</summary>
    private const int QueueSlotBytes = 16;

    /// <summary>An empty queue up to this capacity is kept for the watcher's next events.</summary>
    private const int KeptQueueSlotsMax = 16;

    /// <summary>The applier takes it only to begin or stop keeping events, and as backpressure.</summary>
    private readonly Lock _lock = new();

    /// <summary>Guards the handover of published events to the worker. Taken after <see cref="_lock"/>.</summary>
    private readonly Lock _publishLock = new();

    private readonly HistoryReader _history;
    private readonly long _bytesMax;
    private readonly EventRing _recent;
    private readonly WatcherIndex _index = new();
    private readonly IEngine _engine;
    private readonly ReadableEngine _readable;
    private readonly List<Watcher> _found = [];
    private readonly List<Watcher> _foundByApplier = [];

    /// <summary>Watchers whose queues were empty before this turn.</summary>
    private readonly List<Watcher> _woken = [];

    /// <summary>Watchers that have all there is, and wait until events are kept.</summary>
    private readonly List<Watcher> _waiting = [];

    private readonly List<KeyEvent> _staged = [];
    private List<KeyEvent> _published = [];
    private List<KeyEvent> _matching = [];
    private long _publishedRevision;
    private long _matchedRevision;
    private long _droppedWhenSwept;
    private long _stagedBytes;
    private long _publishedBytes;
    private long _queueSlots;
    private int _watchers;
    private bool _isKeeping;

    public WatchHub(
        IEngine engine, ReadableEngine readable, int recentEventsMax = WatchLimits.RecentEventsMax,
        long bytesMax = WatchLimits.RecentBytesMax)
    {
        _bytesMax = bytesMax;
        _recent = new EventRing(recentEventsMax, bytesMax);
        _engine = engine;
        _readable = readable;
        _history = new HistoryReader(readable, bytesMax / 4);
    }

    /// <summary>Events that wait for one watcher before it has to look for them itself.</summary>
    public int QueuedEventsMax { get; init; } = WatchLimits.QueuedEventsMax;

    /// <summary>Wakes the applier, which begins to keep events when somebody watches.</summary>
    public Action WakeApplier { get; set; } = static () => { };

    /// <summary>Where the number of watchers is told.</summary>
    public NodeMetrics Metrics { get; init; } = new();

    /// <summary>The events of this batch should be published before more are made. Applier thread.</summary>
    public bool IsBatchFull => _stagedBytes > _bytesMax / 2;

    /// <summary>One command has written more than a watcher can be sent.</summary>
    private bool IsOverflowing => _stagedBytes - _bytesMax > _readable.ResponseBytesMax;

    /// <summary>Between two batches: is somebody interested in the next one? Applier thread.</summary>
    public bool BeginBatch(long revision)
    {
        if (_isKeeping == (Volatile.Read(ref _watchers) > 0))
        {
            return _isKeeping;
        }

        lock (_lock)
        {
            if (_watchers > 0 && !_isKeeping)
            {
                _isKeeping = true;
                _publishedRevision = revision;
                _matchedRevision = revision;
                _recent.Reset(revision + 1);
                foreach (var watcher in _waiting)
                {
                    watcher.Tell();
                }

                _waiting.Clear();
            }
            else if (_watchers == 0 && _isKeeping)
            {
                _isKeeping = false;
                _published.Clear();
                _recent.Reset(revision + 1);
            }

            return _isKeeping;
        }
    }

    /// <summary>A row was written; nobody hears of it before it is published. Applier thread.</summary>
    public void Written(in Row row)
    {
        if (!IsOverflowing)
        {
            _staged.Add(row.IsDelta && !HasSyncedWatcher(row.Key) ? DeferredEvent.Of(row) : KeyEvent.Of(row));
            _stagedBytes += _staged[^1].Bytes;
        }
    }

    /// <summary>All that was written is visible to readers now. Applier thread.</summary>
    public void Publish(long revision)
    {
        if (IsOverflowing)
        {
            Restored(revision); // The events are incomplete, so every watcher reads its own from the store.
            return;
        }

        bool isWorkerBehind;
        lock (_publishLock)
        {
            _published.AddRange(_staged);
            _publishedRevision = revision;
            _publishedBytes += _stagedBytes;
            isWorkerBehind = _publishedBytes > _bytesMax;
        }

        if (isWorkerBehind)
        {
            Turn(); // Backpressure.
        }

        _staged.Clear();
        _stagedBytes = 0;
    }

    /// <summary>
    /// The state was replaced by a snapshot's: what lies between is in the store only. Applier thread.
    /// </summary>
    public void Restored(long revision)
    {
        _staged.Clear();
        _stagedBytes = 0;
        lock (_lock)
        {
            _found.Clear();
            _index.CopyTo(_found);
            foreach (var watcher in _found)
            {
                FallBehind(watcher);
            }

            _published.Clear();
            _publishedRevision = revision;
            _matchedRevision = revision;
            _recent.Reset(revision + 1);
        }
    }

    /// <summary>Gives the published events to those who want them. Worker thread.</summary>
    public void Turn()
    {
        lock (_lock)
        {
            long revision;
            lock (_publishLock)
            {
                (_matching, _published) = (_published, _matching);
                (revision, _publishedBytes) = (_publishedRevision, 0);
            }

            foreach (var happened in _matching)
            {
                _recent.Add(happened);
                foreach (var watcher in _index.FindCached(happened.Row.Key))
                {
                    Give(watcher, happened);
                }
            }

            _matching.Clear();
            _matchedRevision = revision;
            SweepQueues();
            _woken.ForEach(static watcher => watcher.Tell()); // Last, because their owners need this lock.
            _woken.Clear();
        }
    }

    /// <summary>Begins a watcher; its owner hears when there is something for it.</summary>
    public Watcher Add(WatchOptions options, Action<Watcher> onReady)
    {
        var applied = _engine.Revision;
        var watcher = new Watcher(this, options, onReady, applied)
        {
            Next = options.StartRevision > 0
                ? options.StartRevision
                : applied + 1,
            Taken = options.StartRevision > 0 ? 0 : applied,
        };
        lock (_lock)
        {
            _watchers++;
            Volatile.Write(ref Metrics.Watchers, _watchers);
            watcher.Tell();
            if (_isKeeping)
            {
                return watcher;
            }
        }

        WakeApplier();
        return watcher;
    }

    public void Remove(Watcher watcher)
    {
        lock (_lock)
        {
            if (watcher.IsClosed)
            {
                return;
            }

            watcher.IsClosed = true;
            DropQueue(watcher);
            if (watcher.IsSynced)
            {
                _index.Remove(watcher);
            }

            if (--_watchers == 0)
            {
                _waiting.Clear();
            }

            Volatile.Write(ref Metrics.Watchers, _watchers);
        }
    }

    public long CurrentRevision(Watcher watcher)
    {
        lock (_lock)
        {
            return watcher.Queued is { Count: > 0 } queued ? queued.Peek().Revision - 1
                : watcher.IsSynced ? Math.Max(_matchedRevision, watcher.Taken)
                : watcher.Taken;
        }
    }

    public WatchProgress Take(Watcher watcher, List<KeyEvent> events)
    {
        var first = events.Count;
        var progress = TakeBatch(watcher, events);
        if (DeferredEvent.TryLoad(CollectionsMarshal.AsSpan(events)[first..], watcher.Options, _readable))
        {
            return progress;
        }

        lock (_lock)
        {
            if (watcher is { IsSynced: true, IsClosed: false })
            {
                FallBehind(watcher);
            }

            watcher.Next = events[first].Revision;
            watcher.Taken = watcher.Next - 1;
        }

        events.RemoveRange(first, events.Count - first);
        return ReadHistory(watcher, events);
    }

    private WatchProgress TakeBatch(Watcher watcher, List<KeyEvent> events)
    {
        lock (_lock)
        {
            watcher.BeginTake();
            if (watcher.IsClosed)
            {
                return default;
            }

            // What it begins with may be among the recent events still; that it is compacted counts all the same.
            if (!watcher.HasTaken && watcher.Next < _engine.CompactedRevision)
            {
                return new WatchProgress(0, IsCurrent: false, _engine.CompactedRevision);
            }

            watcher.HasTaken = true;

            if (watcher.IsSynced)
            {
                return TakeQueued(watcher, events);
            }

            if (_isKeeping && watcher.Next >= _recent.FirstRevision)
            {
                return TakeRecent(watcher, events);
            }
        }

        return ReadHistory(watcher, events);
    }

    private bool HasSyncedWatcher(ReadOnlySpan<byte> key)
    {
        _index.Find(key, _foundByApplier);
        var isFound = _foundByApplier.Count > 0;
        _foundByApplier.Clear();
        return isFound;
    }

    private WatchProgress TakeQueued(Watcher watcher, List<KeyEvent> events)
    {
        var bytes = 0;
        while (watcher.Queued is { Count: > 0 } queued)
        {
            var next = queued.Peek();
            var size = DeferredEvent.LoadedBytes(next);
            if (bytes > 0 && bytes + size > WatchLimits.BatchBytesMax && next.Revision != events[^1].Revision)
            {
                watcher.Tell();
                return new WatchProgress(next.Revision - 1, IsCurrent: false, 0);
            }

            events.Add(queued.Dequeue());
            _queueSlots--;
            bytes += size;
        }

        if (watcher.Queued?.Capacity > KeptQueueSlotsMax)
        {
            watcher.Queued = null;
        }

        return new WatchProgress(Math.Max(_matchedRevision, watcher.Taken), IsCurrent: true, 0);
    }

    /// <summary>
    /// All that the watcher lacks is among the recent events, or still to come. When it has taken them it is given new
    /// ones.
    /// </summary>
    private WatchProgress TakeRecent(Watcher watcher, List<KeyEvent> events)
    {
        var bytes = 0;
        if (_recent.Offer(watcher.Next, watcher.Options.Key.Span, watcher.Options.RangeEnd.Span, Accept) is { } next)
        {
            watcher.Next = next.Revision;
            watcher.Taken = next.Revision - 1;
            watcher.Tell();
            return new WatchProgress(watcher.Taken, IsCurrent: false, 0);
        }

        watcher.IsSynced = true;
        _index.Add(watcher);
        return TakeQueued(watcher, events);

        bool Accept(KeyEvent happened)
        {
            if (!watcher.Wants(happened))
            {
                return true;
            }

            var size = DeferredEvent.LoadedBytes(happened);
            if (bytes > 0 && bytes + size > WatchLimits.BatchBytesMax && happened.Revision != events[^1].Revision)
            {
                return false;
            }

            events.Add(happened);
            bytes += size;
            return true;
        }
    }

    private WatchProgress ReadHistory(Watcher watcher, List<KeyEvent> events)
    {
        using var view = _readable.TryOpenView();
        if (view is null)
        {
            return default; // The node is stopping.
        }

        var found = _history.Read(watcher, view);
        if (found is null || found.IsNextTooLarge)
        {
            return new WatchProgress(0, IsCurrent: false, found?.CompleteTo + 2 ?? view.CompactedRevision);
        }

        events.AddRange(found.Events);
        lock (_lock)
        {
            watcher.Next = Math.Max(watcher.Next, found.CompleteTo + 1);
            watcher.Taken = found.CompleteTo;
            if (_isKeeping || found.CompleteTo < view.Revision)
            {
                watcher.Tell(); // There is more, or it joins the others.
            }
            else if (!watcher.IsClosed)
            {
                _waiting.Add(watcher);
            }
        }

        return new WatchProgress(found.CompleteTo, IsCurrent: false, 0) { IsFromStore = true };
    }

    private void DropQueue(Watcher watcher)
    {
        _queueSlots -= watcher.Queued?.Count ?? 0;
        watcher.Queued = null;
    }

    private void Give(Watcher watcher, KeyEvent happened)
    {
        if (!watcher.Wants(happened))
        {
            return;
        }

        watcher.Queued ??= new Queue<KeyEvent>();
        if ((watcher.Queued.Count >= QueuedEventsMax && watcher.Queued.Peek().Revision != happened.Revision)
            || (watcher.Queued.Count > 0 && _queueSlots * QueueSlotBytes >= _bytesMax))
        {
            FallBehind(watcher);
            return;
        }

        watcher.Queued.Enqueue(happened);
        _queueSlots++;
        if (watcher.Queued.Count == 1)
        {
            _woken.Add(watcher);
        }
    }

    /// <summary>
    /// An event that is no more among the recent ones is held by the queues of slow watchers alone: they let go of it,
    /// so that all queues together hold at most twice what the recent events may weigh.
    /// </summary>
    private void SweepQueues()
    {
        if (_recent.BytesDropped - _droppedWhenSwept < _bytesMax)
        {
            return;
        }

        _droppedWhenSwept = _recent.BytesDropped;
        _found.Clear();
        _index.CopyTo(_found);
        foreach (var watcher in _found)
        {
            if (watcher.Queued is { Count: > 0 } queued && queued.Peek().Revision < _recent.FirstRevision)
            {
                FallBehind(watcher);
            }
        }
    }

    /// <summary>
    /// What waits for it is dropped: it looks for that itself, from the first revision it has not taken on.
    /// </summary>
    private void FallBehind(Watcher watcher)
    {
        var first = watcher.Queued is { Count: > 0 } queued ? queued.Peek().Revision : _matchedRevision + 1;
        watcher.Next = Math.Max(watcher.Next, first);
        watcher.Taken = Math.Max(watcher.Taken, first - 1);
        DropQueue(watcher);
        watcher.IsSynced = false;
        _index.Remove(watcher);
        watcher.Tell();
    }
}

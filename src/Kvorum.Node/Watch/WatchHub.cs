using System.Runtime.InteropServices;
using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Delivers the state machine's changes to watchers. The applier publishes events, a dedicated worker routes them to
/// the matching watchers, and each watcher's owner takes them.
/// </summary>
/// <remarks>
/// All watchers share one buffer of recent events. A synced watcher is in the index and has a short queue, which the
/// worker fills. A new watcher, or one whose queue overflowed, is unsynced: it catches up from the buffer or, for older
/// events, from the store, and then joins the index without a gap. So a slow watcher neither delays others nor
/// accumulates memory. Without watchers, no events are created.
/// </remarks>
internal sealed class WatchHub
{
    /// <summary>The memory per queued event: one reference, in an array that may be half empty.</summary>
    private const int QueueSlotBytes = 16;

    /// <summary>An empty queue up to this capacity is kept for the watcher's next events.</summary>
    private const int KeptQueueSlotsMax = 16;

    /// <summary>
    /// Guards the watchers and the recent events. The applier takes it only to start, stop or reset buffering, and for
    /// backpressure.
    /// </summary>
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

    /// <summary>
    /// The watchers to notify after this round of routing, because their queues were empty before it.
    /// </summary>
    private readonly List<Watcher> _woken = [];

    /// <summary>
    /// Watchers that have caught up from the store and wait for the applier to start buffering events.
    /// </summary>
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
    private bool _isBuffering;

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

    /// <summary>
    /// The most events queued for one watcher. Beyond that, its queue is dropped and it must catch up.
    /// </summary>
    public int QueuedEventsMax { get; init; } = WatchLimits.QueuedEventsMax;

    /// <summary>Wakes the applier, so that it starts buffering events for the first watcher.</summary>
    public Action WakeApplier { get; set; } = static () => { };

    /// <summary>The metrics that receive the number of watchers.</summary>
    public NodeMetrics Metrics { get; init; } = new();

    /// <summary>
    /// Whether the applier should end its batch and publish the staged events before it creates more. Read it on the
    /// applier's thread.
    /// </summary>
    public bool IsBatchFull => _stagedBytes > _bytesMax / 2;

    /// <summary>
    /// Whether one command has produced more events than a watcher can be sent, so that no more are staged.
    /// </summary>
    private bool IsOverflowing => _stagedBytes - _bytesMax > _readable.ResponseBytesMax;

    /// <summary>
    /// Starts or stops buffering, and returns whether the next batch must create events. The applier calls it between
    /// batches.
    /// </summary>
    public bool BeginBatch(long revision)
    {
        if (_isBuffering == (Volatile.Read(ref _watchers) > 0))
        {
            return _isBuffering;
        }

        lock (_lock)
        {
            if (_watchers > 0 && !_isBuffering)
            {
                _isBuffering = true;
                _publishedRevision = revision;
                _matchedRevision = revision;
                _recent.Reset(revision + 1);
                foreach (var watcher in _waiting)
                {
                    watcher.Notify();
                }

                _waiting.Clear();
            }
            else if (_watchers == 0 && _isBuffering)
            {
                _isBuffering = false;
                _published.Clear();
                _recent.Reset(revision + 1);
            }

            return _isBuffering;
        }
    }

    /// <summary>
    /// Stages the event for a written row until its batch is published. Runs on the applier's thread.
    /// </summary>
    public void Written(in Row row)
    {
        if (!IsOverflowing)
        {
            _staged.Add(row.IsDelta && !HasSyncedWatcher(row.Key) ? DeferredEvent.Of(row) : KeyEvent.Of(row));
            _stagedBytes += _staged[^1].Bytes;
        }
    }

    /// <summary>
    /// Passes the staged events to the worker, once their writes are visible to readers. Runs on the applier's thread.
    /// </summary>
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
            // The watch worker is too far behind. Route the events on this thread, which slows the applier down.
            Turn();
        }

        _staged.Clear();
        _stagedBytes = 0;
    }

    /// <summary>
    /// Makes all watchers catch up from the store, because events were skipped, as when a snapshot replaces the state.
    /// Runs on the applier's thread.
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

    /// <summary>
    /// Routes the published events to the matching watchers. It normally runs on the watch worker's thread.
    /// </summary>
    public void Turn()
    {
        lock (_lock)
        {
            long revision;
            lock (_publishLock)
            {
                (_matching, _published) = (_published, _matching);
                revision = _publishedRevision;
                _publishedBytes = 0;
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

            // Notify the watchers last, because their owners need this lock to take the events.
            _woken.ForEach(static watcher => watcher.Notify());
            _woken.Clear();
        }
    }

    /// <summary>Creates a watcher, which calls <paramref name="onReady"/> when it may have events to take.</summary>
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
            watcher.Notify();
            if (_isBuffering)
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

            _watchers--;
            if (_watchers == 0)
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

            // A compacted start revision cancels the watch, even if its events are still buffered.
            if (!watcher.HasTaken && watcher.Next < _engine.CompactedRevision)
            {
                return new WatchProgress(0, IsCurrent: false, _engine.CompactedRevision);
            }

            watcher.HasTaken = true;

            if (watcher.IsSynced)
            {
                return TakeQueued(watcher, events);
            }

            if (_isBuffering && watcher.Next >= _recent.FirstRevision)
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
                watcher.Notify();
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
    /// Returns a lagging watcher's next events from the buffer of recent events. Once the watcher has them all, it is
    /// marked as synced, so that new events go to its queue.
    /// </summary>
    private WatchProgress TakeRecent(Watcher watcher, List<KeyEvent> events)
    {
        var bytes = 0;
        if (_recent.Offer(watcher.Next, watcher.Options.Key.Span, watcher.Options.RangeEnd.Span, Accept) is { } next)
        {
            watcher.Next = next.Revision;
            watcher.Taken = next.Revision - 1;
            watcher.Notify();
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
            if (_isBuffering || found.CompleteTo < view.Revision)
            {
                watcher.Notify(); // The next call reads more events or makes the watcher synced.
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
    /// Drops the queues of slow watchers that still reference events evicted from the buffer. That limits the events in
    /// all queues to twice the buffer's size.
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
    /// Stops routing new events to a watcher and drops its queue. The watcher then catches up from the first revision
    /// that it has not taken.
    /// </summary>
    private void FallBehind(Watcher watcher)
    {
        var first = watcher.Queued is { Count: > 0 } queued ? queued.Peek().Revision : _matchedRevision + 1;
        watcher.Next = Math.Max(watcher.Next, first);
        watcher.Taken = Math.Max(watcher.Taken, first - 1);
        DropQueue(watcher);
        watcher.IsSynced = false;
        _index.Remove(watcher);
        watcher.Notify();
    }
}

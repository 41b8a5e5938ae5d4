using System.Runtime.InteropServices;
using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Delivers the state machine's changes to watchers. The applier publishes events, a dedicated worker routes them to
/// the matching watchers, and each watcher's consumer then takes them from the watcher.
/// </summary>
/// <remarks>
/// A watcher is either synced or unsynced. A synced watcher is registered in the routing index, and the worker adds its
/// events to its own short queue. A watcher is unsynced if it is new or its queue has overflowed. It then reads the
/// events that it missed from a buffer of recent events that all watchers share or, for older events, from the store.
/// Once it has caught up, it is added to the routing index without missing any event. A slow watcher therefore neither
/// delays the others nor accumulates memory. While there are no watchers, no events are created.
/// </remarks>
internal sealed class WatchHub
{
    /// <summary>The memory per queued event: one reference, in an array that may be half empty.</summary>
    private const int QueueSlotBytes = 16;

    /// <summary>
    /// When a watcher's queue becomes empty, it is kept for reuse if its capacity is at most this many events.
    /// </summary>
    private const int KeptQueueSlotsMax = 16;

    /// <summary>
    /// Guards the watchers and the buffer of recent events. The applier takes this lock only to start, stop or reset
    /// the buffering of events, and to apply backpressure.
    /// </summary>
    private readonly Lock _lock = new();

    /// <summary>
    /// Guards the published events as they pass from the applier to the watch worker. Lock order: take
    /// <see cref="_lock"/> first if both locks are needed.
    /// </summary>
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
    /// The watchers to notify once the current batch of events has been routed. These are the watchers whose queues
    /// were empty and have now received an event.
    /// </summary>
    private readonly List<Watcher> _woken = [];

    /// <summary>
    /// The watchers that have read all past events from the store, and are waiting for the applier to start buffering
    /// new events. During a restore, the watchers that wait for its end.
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
    private Migration? _restore;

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
    /// The maximum number of events queued for one watcher. If it is exceeded, the queue is discarded and the watcher
    /// must catch up on the events that it missed.
    /// </summary>
    public int QueuedEventsMax { get; init; } = WatchLimits.QueuedEventsMax;

    /// <summary>Wakes the applier, so that it starts buffering events for the first watcher.</summary>
    public Action WakeApplier { get; set; } = static () => { };

    /// <summary>The metrics that receive the number of watchers.</summary>
    public NodeMetrics Metrics { get; init; } = new();

    /// <summary>
    /// Whether so many watch events have accumulated that the applier should end its current batch and publish them
    /// before it applies more entries. Read it only on the applier's thread.
    /// </summary>
    public bool IsBatchFull => _stagedBytes > _bytesMax / 2;

    /// <summary>
    /// Whether a single command has produced more events than fit in a response to a watcher. The command's remaining
    /// events are then not buffered.
    /// </summary>
    private bool IsOverflowing => _stagedBytes - _bytesMax > _readable.ResponseBytesMax;

    /// <summary>
    /// Starts buffering events if there are watchers, and stops if there are none. Returns whether the next batch of
    /// applied entries must create events. The applier calls it between batches.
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
    /// Creates the event for a written row, and holds it back until the applier publishes the current batch. Runs on
    /// the applier's thread.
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
    /// Passes the events of the applied batch to the watch worker. Call it on the applier's thread, once the batch's
    /// writes are visible to readers.
    /// </summary>
    public void Publish(long revision)
    {
        if (IsOverflowing)
        {
            Restored(revision); // Some events were not buffered, so make all watchers read from the store.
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
    /// Holds back all watchers while a restore has yet to raise the revision. Otherwise a watch from a revision of the
    /// former cluster would wait for it, and continue on rolled-back data. Runs on the applier's thread.
    /// </summary>
    public void FollowRestore(Migration? migration)
    {
        if (migration is { IsRestore: true } && !ReferenceEquals(migration, _restore))
        {
            lock (_lock)
            {
                _restore = migration;
                Watcher[] held = [.. _waiting];
                _waiting.Clear();
                Array.ForEach(held, static watcher => watcher.Notify());
            }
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
            if (watcher.IsClosed || AwaitsRestore(watcher))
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

    /// <summary>Parks a watcher during a restore. One without a start revision then begins after the jump.</summary>
    private bool AwaitsRestore(Watcher watcher)
    {
        if (_restore is { RefusesWrites: true })
        {
            _waiting.Remove(watcher);
            _waiting.Add(watcher);
            return true;
        }

        if (_restore is { Revision: var first } && watcher is { HasTaken: false, Options.StartRevision: <= 0 })
        {
            watcher.Next = Math.Max(watcher.Next, first + 1);
            watcher.Taken = Math.Max(watcher.Taken, first);
        }

        return false;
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
                watcher.Notify(); // The next Take reads more events, or adds the watcher to the routing index.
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
    /// Discards the queues of slow watchers if they still hold events that have been evicted from the shared buffer of
    /// recent events. This limits the memory of all queued events to twice the size of that buffer.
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
    /// Stops routing new events to a watcher and discards its queued events. The watcher must then catch up, starting
    /// at the first revision that its consumer has not received.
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

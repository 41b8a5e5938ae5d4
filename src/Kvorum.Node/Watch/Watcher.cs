using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// A watch on a node. It delivers events in order, in whole revisions and without gaps or duplicates. A watcher that
/// falls far behind catches up from the store.
/// </summary>
public sealed class Watcher : IDisposable
{
    private readonly WatchHub _hub;
    private readonly Action<Watcher> _onReady;

    internal Watcher(WatchHub hub, WatchOptions options, Action<Watcher> onReady, long madeAtRevision)
    {
        _hub = hub;
        _onReady = onReady;
        Options = options;
        MadeAtRevision = madeAtRevision;
    }

    public WatchOptions Options { get; }

    /// <summary>
    /// The node's revision when the watch began. A watch without a start revision reports the changes after it.
    /// </summary>
    public long MadeAtRevision { get; }

    /// <summary>Arbitrary state for the watcher's creator.</summary>
    public object? Owner { get; set; }

    /// <summary>Every event below this revision has been delivered or queued. Guarded by the hub's lock.</summary>
    internal long Next { get; set; }

    /// <summary>
    /// The revision up to which all events are known to have been delivered. It is updated only when the watcher falls
    /// behind or reads events to catch up.
    /// </summary>
    internal long Taken { get; set; }

    /// <summary>Whether <see cref="Take"/> has been called before.</summary>
    internal bool HasTaken { get; set; }

    /// <summary>
    /// Whether the watcher has caught up and is registered in the <c>WatchHub</c>'s index, so that new events are added
    /// directly to its queue.
    /// </summary>
    internal bool IsSynced { get; set; }

    /// <summary>A unique number that breaks ties in the hub's index between watchers with the same start key.</summary>
    internal ulong IndexNumber { get; set; }

    internal bool IsClosed { get; set; }

    internal Queue<KeyEvent>? Queued { get; set; }

    internal bool IsReady { get; private set; }

    /// <summary>
    /// Takes the next events, if any. The watcher's callback runs again when more are available. Call it from any
    /// thread, but not concurrently.
    /// </summary>
    /// <param name="events">Receives the events.</param>
    /// <returns>The watcher's progress.</returns>
    public WatchProgress Take(List<KeyEvent> events) => _hub.Take(this, events);

    /// <summary>
    /// The revision up to which <see cref="Take"/> has returned all of this watcher's events. Thread-safe.
    /// </summary>
    public long CurrentRevision => _hub.CurrentRevision(this);

    /// <summary>Ends the watch. Thread-safe.</summary>
    public void Dispose() => _hub.Remove(this);

    /// <summary>
    /// Whether the event passes the watcher's revision and type filters. Its key must already be known to match.
    /// </summary>
    internal bool Wants(KeyEvent happened) =>
        happened.Revision >= Next && !(happened.IsDelete ? Options.SkipsDeletes : Options.SkipsPuts);

    /// <summary>
    /// Notifies the owner, at most once until the next <see cref="Take"/>. Call it under the hub's lock.
    /// </summary>
    internal void Notify()
    {
        if (!IsReady && !IsClosed)
        {
            IsReady = true;
            _onReady(this);
        }
    }

    internal void BeginTake() => IsReady = false;
}

/// <summary>The progress of a watcher.</summary>
/// <param name="Revision">All events up to this revision have been delivered.</param>
/// <param name="IsCurrent">The watcher has every event that this node has applied.</param>
/// <param name="CompactedRevision">
/// If not 0, the watch has been cancelled, and this is the first revision from which a new watch can start. A watch is
/// cancelled if the revisions it needs have been compacted, or if the events of one revision (the one just before this)
/// are too large for the node's memory.
/// </param>
public readonly record struct WatchProgress(long Revision, bool IsCurrent, long CompactedRevision)
{
    /// <summary>
    /// Whether the watcher was so far behind that the events were read from the store (see
    /// <see cref="WatchOptions.HistoryBytesMax"/>).
    /// </summary>
    public bool IsFromStore { get; init; }
}

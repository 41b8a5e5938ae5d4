using System.Threading.Channels;

namespace Kvorum.Client;

/// <summary>Buffers a dictionary's changes for one reader.</summary>
/// <remarks>
/// A slow reader retains at most <see cref="ChangesMax"/> changes and the snapshot that it saw last. On overflow the
/// changes are dropped, and the reader gets the difference between that snapshot and the newest. It may miss
/// intermediate values, but never the latest.
/// </remarks>
internal sealed class ChangeQueue<TValue>(DictionarySnapshot<TValue> seen)
    where TValue : notnull
{
    /// <summary>The maximum number of buffered changes.</summary>
    public const int ChangesMax = 10_000;

    private readonly Lock _lock = new();
    private readonly Queue<(DictionarySnapshot<TValue> After, List<DictionaryChange<TValue>> Changes)> _waiting = new();

    /// <summary>Wakes the reader when changes are available. Repeated signals are coalesced.</summary>
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true });

    private DictionarySnapshot<TValue> _seen = seen;
    private DictionarySnapshot<TValue> _newest = seen;
    private int _waitingChanges;
    private bool _mustCompare;

    /// <param name="changes">Null if the changes are unknown, in which case the reader compares snapshots.</param>
    public void Add(DictionarySnapshot<TValue> after, List<DictionaryChange<TValue>>? changes)
    {
        lock (_lock)
        {
            _newest = after;
            if (changes is null || _waitingChanges + changes.Count > ChangesMax)
            {
                _mustCompare = true;
                _waitingChanges = 0;
                _waiting.Clear();
            }
            else if (!_mustCompare)
            {
                _waiting.Enqueue((after, changes));
                _waitingChanges += changes.Count;
            }
        }

        _signal.Writer.TryWrite(true);
    }

    /// <summary>Completes the queue. The reader gets the remaining changes, and then the exception, if any.</summary>
    public void End(Exception? reason) => _signal.Writer.TryComplete(reason);

    /// <summary>The next changes, in order; null at the end.</summary>
    public async ValueTask<List<DictionaryChange<TValue>>?> NextAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (Take() is { } changes)
            {
                return changes;
            }

            if (!await _signal.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                return Take(); // Changes may have arrived just before the queue was completed.
            }

            _signal.Reader.TryRead(out _);
        }
    }

    private List<DictionaryChange<TValue>>? Take()
    {
        DictionarySnapshot<TValue> before;
        lock (_lock)
        {
            if (_waiting.TryDequeue(out var next))
            {
                _waitingChanges -= next.Changes.Count;
                _seen = next.After;
                return next.Changes;
            }

            if (!_mustCompare)
            {
                return null;
            }

            _mustCompare = false;
            before = _seen;
            _seen = _newest;
        }

        return _seen.Since(before); // Safe outside the lock, because only the reader writes _seen.
    }
}

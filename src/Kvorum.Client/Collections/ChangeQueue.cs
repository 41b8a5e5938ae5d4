using System.Threading.Channels;

namespace Kvorum.Client;

/// <summary>Changes on their way to one reader.</summary>
/// <remarks>
/// A reader that is slow costs no more than <see cref="ChangesMax"/> changes and the picture it saw last. What goes
/// beyond is dropped, and made up for by comparing that picture with the newest: it misses values that were replaced in
/// between, never the last one.
/// </remarks>
internal sealed class ChangeQueue<TValue>(DictionaryPicture<TValue> seen)
    where TValue : notnull
{
    /// <summary>Changes that wait for a slow reader.</summary>
    public const int ChangesMax = 10_000;

    private readonly object _lock = new();
    private readonly Queue<(DictionaryPicture<TValue> After, List<DictionaryChange<TValue>> Changes)> _waiting = new();

    /// <summary>Says that there is something to take; more than once is not more.</summary>
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true });

    private DictionaryPicture<TValue> _seen = seen;
    private DictionaryPicture<TValue> _newest = seen;
    private int _waitingChanges;
    private bool _mustCompare;

    /// <param name="changes">Null when they are not known: then the reader compares.</param>
    public void Add(DictionaryPicture<TValue> after, List<DictionaryChange<TValue>>? changes)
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

    /// <summary>No more comes; the reader takes what waits, then hears the reason, if there is one.</summary>
    public void End(Exception? reason) => _signal.Writer.TryComplete(reason);

    /// <summary>The next changes, in order; null at the end.</summary>
    public async ValueTask<List<DictionaryChange<TValue>>?> NextAsync(CancellationToken cancel)
    {
        while (true)
        {
            if (Take() is { } changes)
            {
                return changes;
            }

            if (!await _signal.Reader.WaitToReadAsync(cancel).ConfigureAwait(false))
            {
                return Take(); // What came between the last look and the end.
            }

            _signal.Reader.TryRead(out _);
        }
    }

    private List<DictionaryChange<TValue>>? Take()
    {
        DictionaryPicture<TValue> before;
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

        return _seen.Since(before); // Only the reader changes what it has seen.
    }
}

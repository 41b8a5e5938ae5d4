using System.Collections.Immutable;

namespace Kvorum.Client;

/// <summary>
/// The keys of the queue items that could not be updated recently because the cluster refused the write. Thread-safe.
/// </summary>
internal sealed class UnmovableItems(TimeProvider time)
{
    public const int KeyBytesMax = 1 << 20;

    /// <summary>
    /// The set is cleared this long after the cluster last refused a write, so that the refused writes are tried again.
    /// </summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private ImmutableHashSet<Bytes> _keys = [];
    private long _bytes;
    private long _refusedAt;
    private volatile Exception? _lastError;

    /// <summary>The error that was passed with the most recently added key.</summary>
    public Exception? LastError => _lastError;

    public ImmutableHashSet<Bytes> Read()
    {
        lock (_lock)
        {
            if (time.GetElapsedTime(_refusedAt) >= RetryPause)
            {
                _keys = [];
                _bytes = 0;
            }

            return _keys;
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _keys = [];
            _bytes = 0;
        }
    }

    /// <returns>False if the set is full.</returns>
    public bool TryAdd(Bytes key, Exception? error = null)
    {
        lock (_lock)
        {
            var bytes = _bytes + (_keys.Contains(key) ? 0 : key.Length);
            if (bytes > KeyBytesMax)
            {
                return false;
            }

            _keys = _keys.Add(key);
            _bytes = bytes;
            _refusedAt = time.GetTimestamp();
            _lastError = error;
            return true;
        }
    }
}

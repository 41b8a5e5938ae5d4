namespace Kvorum.Node;

/// <summary>
/// Tracks the disk space left for the log. If no new segment can be allocated, entries are refused early enough to
/// leave a reserve for mandatory records: terms, votes, a leader's first entry and checkpoints. Thread-safe.
/// </summary>
/// <param name="reserveBytes">The bytes to keep free in the allocated segments.</param>
internal sealed class LogSpace(long reserveBytes)
{
    private readonly Lock _lock = new();
    private long _available = long.MaxValue;
    private long _queued;
    private volatile bool _isFull;
    private volatile bool _isBlocked;
    private volatile bool _hasRefused;

    /// <summary>The upper limit of the log space that is reserved for mandatory records, in bytes.</summary>
    public const long ReserveBytesMax = 1024 * 1024;

    /// <summary>Whether the last attempt to allocate a segment, or to write the log, found the disk full.</summary>
    public bool IsFull => _isFull || _isBlocked;

    /// <summary>
    /// Whether a log write failed on a full disk and is waiting for space. That can happen even within a preallocated
    /// segment. Only the log writer sets this property.
    /// </summary>
    public bool IsBlocked
    {
        get => _isBlocked;
        set => _isBlocked = value;
    }

    /// <summary>Whether at least some entries are currently refused for lack of space.</summary>
    public bool IsRefusing => (_isFull && _hasRefused) || !Admits(0);

    public static LogSpace Of(NodeOptions options) => new(Math.Min(options.WalSegmentBytes / 4, ReserveBytesMax));

    /// <summary>Whether entries of this size may be appended.</summary>
    public bool Admits(long bytes)
    {
        if (!IsFull)
        {
            return true;
        }

        lock (_lock)
        {
            var fits = _available - _queued - bytes >= reserveBytes;
            _hasRefused |= !fits;
            return !_isBlocked && fits;
        }
    }

    /// <summary>Records entries that are queued for writing. Runs on the replica's thread.</summary>
    public void OnQueued(long bytes)
    {
        lock (_lock)
        {
            _queued += bytes;
        }
    }

    /// <summary>
    /// Records that queued entries were written and that <paramref name="available"/> bytes remain in the allocated
    /// segments. Runs on the log writer's thread.
    /// </summary>
    public void OnWritten(long bytes, long available)
    {
        lock (_lock)
        {
            _queued -= bytes;
            _hasRefused &= available <= _available;
            _available = available;
        }
    }

    public void OnFull() => _isFull = true;

    /// <summary>Records that a new segment was allocated, so the disk is no longer full.</summary>
    public void OnSpaceAvailable()
    {
        _isFull = false;
        _hasRefused = false;
    }
}

namespace Kvorum.Node;

/// <summary>
/// How much the log can still take. Without room for another segment, new entries are refused while the segment in use
/// still has a reserve for what cannot be refused: terms, votes, the entry that opens a term, checkpoints. Any thread.
/// </summary>
/// <param name="reserveBytes">What is kept of the segments at hand.</param>
internal sealed class LogRoom(long reserveBytes)
{
    private readonly Lock _lock = new();
    private long _available = long.MaxValue;
    private long _queued;
    private volatile bool _isFull;
    private volatile bool _isBlocked;
    private volatile bool _hasRefused;

    /// <summary>The most that is kept in reserve, in bytes.</summary>
    public const long ReserveBytesMax = 1024 * 1024;

    /// <summary>The last attempt to prepare a segment, or to write the log, found the disk full.</summary>
    public bool IsFull => _isFull || _isBlocked;

    /// <summary>A write to the log waits for space. Only the writer can tell: a ready segment proves nothing.</summary>
    public bool IsBlocked
    {
        get => _isBlocked;
        set => _isBlocked = value;
    }

    /// <summary>Entries are refused for lack of space, at least those as large as one that was.</summary>
    public bool IsRefusing => (_isFull && _hasRefused) || !Admits(0);

    public static LogRoom Of(NodeOptions options) => new(Math.Min(options.WalSegmentBytes / 4, ReserveBytesMax));

    /// <summary>Whether entries of this size may be taken on.</summary>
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

    /// <summary>Entries were taken on and wait to be written. Replica's thread.</summary>
    public void OnQueued(long bytes)
    {
        lock (_lock)
        {
            _queued += bytes;
        }
    }

    /// <summary>Entries were written; <paramref name="available"/> bytes are left. Log writer's thread.</summary>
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

    /// <summary>A segment is ready.</summary>
    public void OnRoom() => (_isFull, _hasRefused) = (false, false);
}

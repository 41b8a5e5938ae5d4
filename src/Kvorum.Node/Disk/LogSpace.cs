namespace Kvorum.Node;

/// <summary>
/// Tracks the disk space left for the log. If no new segment can be allocated, entries are refused early enough to
/// leave a reserve. Half of it is for the entries that free space, and half for mandatory records: terms, votes, a
/// leader's first entry and checkpoints. Thread-safe.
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
    private volatile bool _isLow;
    private volatile bool _isMajorityFull;

    /// <summary>The upper limit of the log space that is reserved for mandatory records, in bytes.</summary>
    public const long ReserveBytesMax = 1024 * 1024;

    public EngineSpace Engine { get; } = new();

    /// <summary>Whether the last attempt to allocate a segment, or to write the log, found the disk full.</summary>
    public bool LacksSegment => _isFull || _isBlocked;

    /// <summary>Whether the log or the engine is about to run out of space, or has.</summary>
    public bool IsFull => LacksSegment || Engine.IsFull;

    /// <summary>Whether the free space may not suffice for the next segments and the next snapshot.</summary>
    public bool IsLow { get => _isLow; set => _isLow = value; }

    /// <summary>Whether new data is refused because too few voters have space to commit it.</summary>
    public bool IsMajorityFull { get => _isMajorityFull; set => _isMajorityFull = value; }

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
    public bool IsRefusing => (_isFull && _hasRefused) || Engine.IsRefusing || !Admits(0);

    public static LogSpace Of(NodeOptions options) => new(Math.Min(options.WalSegmentBytes / 4, ReserveBytesMax));

    /// <summary>Whether a leader may append entries of this kind and size.</summary>
    public bool LeaderAdmits((SpaceUse Use, long Bytes) entries) =>
        (entries.Use is not SpaceUse.Grows || !(Engine.IsRefusing || _isMajorityFull))
        && Admits(entries.Bytes, entries.Use);

    /// <summary>Whether a follower may append entries of this kind and size.</summary>
    public bool FollowerAdmits((SpaceUse Use, long Bytes) entries) =>
        (entries.Use is not SpaceUse.Grows || !Engine.IsExhausted) && Admits(entries.Bytes, entries.Use);

    /// <summary>Whether the disk is full, and the command frees space and fits into the log.</summary>
    public bool MayFree(Kv.Command command) =>
        IsFull && SpaceUses.Of(command) is SpaceUse.Frees && Admits(0, SpaceUse.Frees);

    /// <summary>Whether entries of this size fit into the log.</summary>
    public bool Admits(long bytes, SpaceUse use = SpaceUse.Logs)
    {
        if (!LacksSegment)
        {
            return true;
        }

        lock (_lock)
        {
            var fits = _available - _queued - bytes >= (use is SpaceUse.Frees ? reserveBytes / 2 : reserveBytes);
            _hasRefused |= !fits;
            return !_isBlocked && fits;
        }
    }

    /// <summary>Records entries that are queued for writing. Runs on the replica's thread.</summary>
    public void OnQueued(long bytes)
    {
        Engine.OnAppended(bytes);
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

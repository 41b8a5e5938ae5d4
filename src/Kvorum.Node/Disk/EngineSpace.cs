namespace Kvorum.Node;

/// <summary>
/// Converts an on-disk engine's spare disk space into the log bytes that may still add data. Such an engine stops on a
/// full disk, so it must have room for every entry that the log accepts. Thread-safe.
/// </summary>
/// <remarks>
/// The disk counts as full while a margin is still spare. A leader uses a quarter of the margin, which gives it time to
/// transfer leadership. A follower uses all of it, so that it can store what a leader with an equal disk has accepted.
/// </remarks>
internal sealed class EngineSpace
{
    private const long MarginBytesMin = 4 << 20;
    private const long MarginBytesMax = 128 << 20;

    /// <summary>
    /// The disk bytes that one byte of an entry can take until the next measurement: in the engine's files, in the
    /// reserve for merging them, and in a segment that the log writer allocates itself.
    /// </summary>
    private const int CopiesMax = 3;

    private readonly Lock _lock = new();

    /// <summary>The bytes of all entries that were appended since the start.</summary>
    private long _appended;

    /// <summary>The part of <see cref="_appended"/> that the engine is known to hold.</summary>
    private long _applied;

    /// <summary>The value of <see cref="_appended"/> at which the disk is full.</summary>
    private long _fullAt = long.MaxValue;

    private long _marginBytes;
    private volatile bool _isFull;
    private volatile bool _isRefusing;

    /// <summary>Whether only the margin, or less, is left.</summary>
    public bool IsFull => _isFull;

    /// <summary>Whether a leader must refuse new data. It stays true until the disk is no longer full.</summary>
    public bool IsRefusing => _isRefusing;

    /// <summary>Whether less than twice the margin is left.</summary>
    public bool IsLow => Read(() => LeftBytes < _marginBytes / CopiesMax);

    /// <summary>Whether even the margin is used up, so that a follower must refuse new data too.</summary>
    public bool IsExhausted => Read(() => LeftBytes < -_marginBytes / CopiesMax);

    public long AppendedBytes => Volatile.Read(ref _appended);

    /// <summary>The value of <see cref="AppendedBytes"/> at the last entry that is known to be applied.</summary>
    public long AppliedBytes { get => Volatile.Read(ref _applied); set => Volatile.Write(ref _applied, value); }

    private long LeftBytes => _fullAt - _appended;

    public void OnAppended(long bytes)
    {
        lock (_lock)
        {
            _appended += bytes;
            Update();
        }
    }

    /// <summary>Records a measurement, and takes space for a log segment if the disk is not full afterwards.</summary>
    /// <param name="appliedBytes"><see cref="AppliedBytes"/> before the measurement.</param>
    /// <param name="spareBytes">The result of <see cref="Kv.IEngine.MeasureSpareDisk"/>.</param>
    /// <param name="usedBytes">The size of the engine.</param>
    /// <returns>Whether the segment fits.</returns>
    public bool OnMeasured(long appliedBytes, long spareBytes, long usedBytes, long segmentBytes = 0)
    {
        if (spareBytes == long.MaxValue)
        {
            return true;
        }

        lock (_lock)
        {
            // The margin is a fifth of the space that the engine could fill, including the reserve for a merge.
            _marginBytes = Math.Clamp((spareBytes + (2 * usedBytes)) / 5, MarginBytesMin, MarginBytesMax);
            var fullAt = appliedBytes + ((spareBytes - _marginBytes) / CopiesMax);
            var fits = fullAt - (segmentBytes / CopiesMax) > _appended;
            _fullAt = fullAt - (fits ? segmentBytes / CopiesMax : 0);
            Update();
            return fits;
        }
    }

    private void Update()
    {
        _isFull = LeftBytes <= 0;
        _isRefusing = _isFull && (_isRefusing || LeftBytes <= -_marginBytes / 4 / CopiesMax);
    }

    private bool Read(Func<bool> condition)
    {
        lock (_lock)
        {
            return condition();
        }
    }
}

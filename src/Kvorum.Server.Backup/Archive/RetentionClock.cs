namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// The clock that decides when archive files expire. It runs on from the time of the newest log file at the pace of the
/// monotonic clock. It therefore follows a jump of the wall clock only when the next file is written, by which time the
/// archive has a record of the <see cref="ClockJump"/>. Thread-safe.
/// </summary>
internal sealed class RetentionClock(TimeProvider time)
{
    private readonly Lock _lock = new();
    private long _trusted = time.GetUtcNow().ToUnixTimeMilliseconds();
    private long _trustedAt = time.GetTimestamp();

    /// <summary>What the wall clock shows if it has not jumped, in Unix milliseconds.</summary>
    public long Expected
    {
        get
        {
            lock (_lock)
            {
                return _trusted + (long)time.GetElapsedTime(_trustedAt).TotalMilliseconds;
            }
        }
    }

    public void ContinueFrom(long fileTime)
    {
        lock (_lock)
        {
            _trusted = fileTime;
            _trustedAt = time.GetTimestamp();
        }
    }

    /// <returns>Unix milliseconds.</returns>
    public long Read() => Math.Min(time.GetUtcNow().ToUnixTimeMilliseconds(), Expected);
}

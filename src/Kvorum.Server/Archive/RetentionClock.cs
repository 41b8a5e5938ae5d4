namespace Kvorum.Server.Archive;

/// <summary>
/// The clock that decides when archive files expire. If the wall clock jumps forward, this clock ignores the jump for a
/// whole retention period, so that a wrong wall clock cannot expire files early. After that period, the files from
/// before the jump have expired whether or not the jump was correct. Thread-safe.
/// </summary>
internal sealed class RetentionClock(TimeProvider time, TimeSpan retention)
{
    private const long JumpMillisecondsMin = 60_000;

    private readonly Lock _lock = new();
    private long _trusted = time.GetUtcNow().ToUnixTimeMilliseconds();
    private long _trustedAt = time.GetTimestamp();

    private long Expected => _trusted + (long)time.GetElapsedTime(_trustedAt).TotalMilliseconds;

    /// <summary>
    /// Moves the clock back to the time of the newest archive file, in case this node started with a wrong clock.
    /// </summary>
    public void ContinueFrom(long fileTime)
    {
        lock (_lock)
        {
            _trusted = Math.Min(Expected, fileTime);
            _trustedAt = time.GetTimestamp();
        }
    }

    /// <returns>Unix milliseconds.</returns>
    public long Read()
    {
        lock (_lock)
        {
            var wall = time.GetUtcNow().ToUnixTimeMilliseconds();
            if (Math.Abs(wall - Expected) < JumpMillisecondsMin || time.GetElapsedTime(_trustedAt) >= retention)
            {
                _trusted = wall;
                _trustedAt = time.GetTimestamp();
            }

            return Math.Min(wall, Expected);
        }
    }
}

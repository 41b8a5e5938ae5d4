namespace Kvorum.Node;

/// <summary>
/// Limits the rate at which a node sends snapshots to all peers together. It is a token bucket, stored as the time at
/// which the next send is allowed. Not thread-safe.
/// </summary>
/// <param name="bytesPerSecond">The rate limit, which must be at least 1.</param>
internal sealed class SnapshotThrottle(TimeProvider time, long bytesPerSecond)
{
    /// <summary>Sets the token bucket's capacity, which is the bytes per second divided by this number.</summary>
    private const int BurstsPerSecond = 10;

    private readonly long _perSecond = time.TimestampFrequency;
    private Int128 _freeAt = time.GetTimestamp();

    /// <summary>Whether the rate limit allows more snapshot data to be sent now.</summary>
    public bool IsFree => _freeAt <= time.GetTimestamp();

    /// <summary>Charges sent bytes to the bucket, which delays the next send in proportion.</summary>
    public void Spend(int bytes)
    {
        Int128 earliest = time.GetTimestamp() - (_perSecond / BurstsPerSecond);
        _freeAt = (earliest > _freeAt ? earliest : _freeAt) + ((Int128)bytes * _perSecond / bytesPerSecond);
    }
}

namespace Kvorum.Node;

/// <summary>
/// The measurements that determine how well a member would perform as leader. Durations are in microseconds.
/// </summary>
/// <param name="Sync">The latency of its log syncs.</param>
/// <param name="Stall">How long its work is delayed because the process is not scheduled, as under a CPU limit.</param>
/// <param name="RoundTrips">The round-trip time to each member that it reaches in both directions.</param>
internal sealed record Fitness(int Priority, long Sync, long Stall, IReadOnlyList<(ulong Node, long Time)> RoundTrips)
{
    public bool IsDiskFull { get; init; }

    /// <summary>
    /// Whether the member's disk syncs are slow, judged by that member's own <see cref="NodeOptions.SlowSyncMax"/>
    /// setting.
    /// </summary>
    public bool IsDiskSlow { get; init; }

    /// <summary>
    /// Whether the member is slow to apply entries: it has not yet applied up to the commit index that it had at its
    /// previous report.
    /// </summary>
    public bool IsBehind { get; init; }

    public bool IsDiskWell => !IsDiskFull && !IsDiskSlow;

    public long? RoundTripTo(ulong node)
    {
        foreach (var trip in RoundTrips)
        {
            if (trip.Node == node)
            {
                return trip.Time;
            }
        }

        return null;
    }
}

namespace Kvorum.Node;

/// <summary>What decides how well a member would lead. Durations are in microseconds.</summary>
/// <param name="Sync">What a sync of its log takes.</param>
/// <param name="Stall">How long work waits because the process is not running.</param>
/// <param name="RoundTrips">To each member that it reaches in both directions.</param>
internal sealed record Fitness(int Priority, long Sync, long Stall, IReadOnlyList<(ulong Node, long Time)> RoundTrips)
{
    public bool IsDiskFull { get; init; }

    /// <summary>By its own <see cref="NodeOptions.SlowSyncMax"/>.</summary>
    public bool IsDiskSlow { get; init; }

    /// <summary>It has not applied what it knew to be committed at its previous report.</summary>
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

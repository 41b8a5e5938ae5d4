using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Chooses the revision at which a restored or forced cluster continues. It must exceed every revision that clients
/// have seen, also in clusters that left no trace in the data, so it comes from the clock.
/// </summary>
internal static class RevisionJump
{
    /// <summary>The largest revision that a clock gives, in the year 2168. It is half of what JSON can hold.</summary>
    internal const long ClockRevisionMax = 1L << 52;

    /// <summary>The increase when the clock is of no use. It exceeds the writes between two backups.</summary>
    internal const long Margin = 1_000_000_000;

    private static readonly DateTimeOffset Epoch = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>Returns the microseconds since 2026. No cluster writes that fast, so none overtakes them.</summary>
    /// <param name="used">The highest revision that is known to have been used.</param>
    public static long Target(long used, DateTimeOffset now)
    {
        var clock = Math.Clamp((now - Epoch).Ticks / TimeSpan.TicksPerMicrosecond, 0, ClockRevisionMax);

        // Add nothing to a usable clock: a cluster that began ahead of it would also be ahead of the next restore.
        // Otherwise this clock or an earlier one is wrong. Its milliseconds still tell two restores of a backup apart.
        return clock > used ? clock : used + Margin + (clock / 1_000);
    }

    /// <summary>Whether a restored state still has the backup's revision, and so must not be served.</summary>
    public static bool IsPending(KvMachine machine) => machine.Migration is { IsRestore: true, RefusesWrites: true };
}

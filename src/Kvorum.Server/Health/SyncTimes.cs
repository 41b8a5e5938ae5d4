using System.Globalization;
using Kvorum.Node;

namespace Kvorum.Server.Health;

/// <summary>How long a node's log syncs took, as counted in its metrics.</summary>
/// <param name="Buckets">
/// A cumulative histogram: ascending upper bounds in seconds, each with the number of syncs within it. The last bound
/// is infinite.
/// </param>
internal sealed record SyncTimes(IReadOnlyList<(double Seconds, long Count)> Buckets)
{
    private const string Name = "kvorum_wal_sync_duration_seconds_bucket{le=\"";

    /// <summary>
    /// The duration above which a sync is slow. It equals the default heartbeat interval; a sync that long delays every
    /// write noticeably.
    /// </summary>
    public const double SlowSeconds = 0.1;

    /// <summary>A disk is slow if more than one in this many syncs is slow.</summary>
    private const int SlowOneIn = 20;

    public long Count => Buckets[^1].Count;

    public bool IsSlow => SlowerThan(SlowSeconds).Count * SlowOneIn > Count;

    /// <summary>Creates the sync times from the histogram of a node that runs in this process.</summary>
    public static SyncTimes Of(DurationHistogram syncs)
    {
        var bounds = DurationHistogram.BoundsMicroseconds;
        var buckets = new List<(double, long)>();
        var total = 0L;
        foreach (var count in syncs.Counts)
        {
            total += count;
            buckets.Add((
                buckets.Count < bounds.Length ? bounds[buckets.Count] / 1_000_000.0 : double.PositiveInfinity, total));
        }

        return new SyncTimes(buckets);
    }

    /// <summary>Parses the sync histogram from a /metrics response.</summary>
    /// <returns>Null if it is missing or malformed.</returns>
    public static SyncTimes? Parse(string metrics)
    {
        var buckets = new List<(double, long)>();
        foreach (var line in metrics.Split('\n').Where(line => line.StartsWith(Name, StringComparison.Ordinal)))
        {
            var end = line.IndexOf('"', Name.Length);
            var bound = end < 0 ? "" : line[Name.Length..end];
            var isNumber = long.TryParse(
                line[(line.LastIndexOf(' ') + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out var count);
            var seconds = double.PositiveInfinity;
            if (!isNumber || (bound != "+Inf"
                && !double.TryParse(bound, NumberStyles.Float, CultureInfo.InvariantCulture, out seconds)))
            {
                return null;
            }

            buckets.Add((bound == "+Inf" ? double.PositiveInfinity : seconds, count));
        }

        return buckets.Count > 0 ? new SyncTimes(buckets) : null;
    }

    /// <summary>Returns the syncs since an earlier sample, or all of them if the node has restarted since.</summary>
    public SyncTimes Since(SyncTimes? before) =>
        before is null || before.Count > Count || before.Buckets.Count != Buckets.Count
            ? this
            : new SyncTimes([.. Buckets.Zip(before.Buckets, (now, then) => (now.Seconds, now.Count - then.Count))]);

    /// <summary>
    /// Returns the number of syncs that took longer than the given duration, after rounding that duration up to a
    /// bucket's upper bound. Also returns the bound that was used.
    /// </summary>
    public (long Count, double Seconds) SlowerThan(double seconds)
    {
        var (bound, count) = Buckets.First(bucket => bucket.Seconds >= seconds);
        return (Count - count, bound);
    }
}

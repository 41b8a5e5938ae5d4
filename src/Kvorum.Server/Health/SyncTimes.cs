using System.Globalization;
using Kvorum.Node;

namespace Kvorum.Server.Doctor;

/// <summary>How long a node's log syncs took, as counted in its metrics.</summary>
/// <param name="Buckets">
/// Upper bound in seconds, and how many took no longer; bounds rise, the last is infinite.
/// </param>
internal sealed record SyncTimes(IReadOnlyList<(double Seconds, long Count)> Buckets)
{
    private const string Name = "kvorum_wal_sync_duration_seconds_bucket{le=\"";

    /// <summary>Above a heartbeat's interval, every write feels it.</summary>
    public const double SlowSeconds = 0.1;

    /// <summary>One slow sync in so many is no finding.</summary>
    private const int SlowOneIn = 20;

    public long Count => Buckets[^1].Count;

    public bool IsSlow => SlowerThan(SlowSeconds).Count * SlowOneIn > Count;

    /// <summary>Of a node in this process.</summary>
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

    /// <summary>Reads the page at /metrics.</summary>
    /// <returns>Null when it does not tell.</returns>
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

    /// <summary>What came since an earlier look; all of it when the node has restarted in between.</summary>
    public SyncTimes Since(SyncTimes? before) =>
        before is null || before.Count > Count || before.Buckets.Count != Buckets.Count
            ? this
            : new SyncTimes([.. Buckets.Zip(before.Buckets, (now, then) => (now.Seconds, now.Count - then.Count))]);

    /// <summary>How many took longer than a bound; the next higher one that is counted.</summary>
    public (long Count, double Seconds) SlowerThan(double seconds)
    {
        var (bound, count) = Buckets.First(bucket => bucket.Seconds >= seconds);
        return (Count - count, bound);
    }
}

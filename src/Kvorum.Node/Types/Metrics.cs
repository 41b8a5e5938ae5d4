namespace Kvorum.Node;

/// <summary>
/// A histogram of durations with fixed buckets, as Prometheus expects. Each bucket has equal sub-buckets, from which
/// quantiles are estimated. Thread-safe.
/// </summary>
internal sealed class DurationHistogram
{
    /// <summary>
    /// The number of sub-buckets per bucket. An estimated quantile is thus accurate to an eighth of a bucket's width.
    /// </summary>
    private const int PartsPerBucket = 8;

    private readonly long[] _parts = new long[(BoundsMicroseconds.Length + 1) * PartsPerBucket];
    private long _sumMicroseconds;

    /// <summary>The buckets' upper bounds, in microseconds. One more bucket holds all longer durations.</summary>
    public static ReadOnlySpan<long> BoundsMicroseconds =>
    [
        50, 100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 51_200, 102_400, 204_800, 409_600, 819_200, 1_638_400,
    ];

    /// <summary>The current number of samples in each bucket. The counts are not cumulative.</summary>
    public ReadOnlySpan<long> Counts
    {
        get
        {
            var counts = new long[BoundsMicroseconds.Length + 1];
            for (var part = 0; part < _parts.Length; part++)
            {
                counts[part / PartsPerBucket] += Volatile.Read(ref _parts[part]);
            }

            return counts;
        }
    }

    public long SumMicroseconds => Volatile.Read(ref _sumMicroseconds);

    /// <summary>Returns a snapshot of the counts, for comparison with a later one.</summary>
    public DurationCounts Take()
    {
        var parts = new long[_parts.Length];
        for (var part = 0; part < parts.Length; part++)
        {
            parts[part] = Volatile.Read(ref _parts[part]);
        }

        return new DurationCounts(parts);
    }

    internal static (long From, long To) BoundsOf(int part)
    {
        var bounds = BoundsMicroseconds;
        var bucket = part / PartsPerBucket;
        var from = bucket == 0 ? 0 : bounds[bucket - 1];
        var width = (bucket < bounds.Length ? bounds[bucket] : 2 * from) - from;
        var at = part % PartsPerBucket;
        return (from + (width * at / PartsPerBucket), from + (width * (at + 1) / PartsPerBucket));
    }

    internal void Record(long microseconds)
    {
        var bounds = BoundsMicroseconds;
        var bucket = 0;
        while (bucket < bounds.Length && microseconds > bounds[bucket])
        {
            bucket++;
        }

        var from = bucket == 0 ? 0 : bounds[bucket - 1];
        var width = bucket < bounds.Length ? bounds[bucket] - from : from;
        var part = Math.Clamp((microseconds - from) * PartsPerBucket / width, 0, PartsPerBucket - 1);
        Interlocked.Increment(ref _parts[(bucket * PartsPerBucket) + part]);
        Interlocked.Add(ref _sumMicroseconds, microseconds);
    }
}

/// <summary>A snapshot of a histogram's counts.</summary>
internal sealed class DurationCounts
{
    private readonly long[] _parts;

    internal DurationCounts(long[] parts) => _parts = parts;

    /// <summary>
    /// Returns quantiles, in microseconds, of the durations recorded since an earlier snapshot; null if there were
    /// none. The quantiles are given in thousandths, in ascending order.
    /// </summary>
    public long[]? QuantilesSince(DurationCounts before, params ReadOnlySpan<int> thousandths)
    {
        var total = 0L;
        for (var part = 0; part < _parts.Length; part++)
        {
            total += _parts[part] - before._parts[part];
        }

        if (total == 0)
        {
            return null;
        }

        var durations = new long[thousandths.Length];
        var seen = 0L;
        var at = -1;
        for (var i = 0; i < thousandths.Length; i++)
        {
            var wanted = Math.Max(1, ((thousandths[i] * total) + 999) / 1000);
            while (seen < wanted)
            {
                at++;
                seen += _parts[at] - before._parts[at];
            }

            var (from, to) = DurationHistogram.BoundsOf(at);
            durations[i] = (from + to) / 2;
        }

        return durations;
    }
}

/// <summary>Counters and histograms of one node, for the metrics endpoint.</summary>
internal sealed class NodeMetrics
{
    /// <summary>Duration of one write-and-sync of the log.</summary>
    public DurationHistogram Sync { get; } = new();

    /// <summary>The latency of applied writes, from the proposal on this node until it was applied here.</summary>
    public DurationHistogram Writes { get; } = new();

    /// <summary>The time that linearizable reads on this node waited before they could run.</summary>
    public DurationHistogram Reads { get; } = new();

    /// <summary>Duration of applying one batch.</summary>
    public DurationHistogram Apply { get; } = new();

    public long ProposalsAccepted;
    public long ProposalsFailed;

    /// <summary>
    /// The number of writes that had to wait because earlier large or expensive writes had not been applied yet.
    /// </summary>
    public long ProposalsPaced;

    public long ReadsConfirmed;
    public long ReadsFailed;
    public long EntriesApplied;
    public long KeysPut;
    public long KeysDeleted;
    public long LeaderChanges;
    public long SnapshotsTaken;
    public long SnapshotsInstalled;
    public long FramesDropped;

    /// <summary>The current number of watchers.</summary>
    public long Watchers;

    /// <summary>The number of this node's proposals that await a result, updated every tick.</summary>
    public long ProposalsPending;

    /// <summary>The batches that took longer to apply than <see cref="SlowApply"/>.</summary>
    internal long SlowApplies;

    /// <summary>The linearizable reads that waited long for their confirmation, whether or not it came.</summary>
    internal long SlowReads;

    /// <summary><see cref="ReadsFailed"/> without the reads that only had too short a timeout.</summary>
    internal long ReadsUnconfirmed;

    /// <summary>The failed proposals whose callers allowed too little time, and the others.</summary>
    internal long ProposalsRushed, OwnProposalsFailed;

    /// <summary><see cref="ReadsFailed"/> without the reads whose callers allowed too little time.</summary>
    internal long OwnReadsFailed;

    /// <summary>The default of etcd's <c>--warning-apply-duration</c>.</summary>
    private static readonly TimeSpan SlowApply = TimeSpan.FromMilliseconds(100);

    private (ulong Node, DurationHistogram Times)[] _roundTrips = [];
    private readonly SortedDictionary<ulong, TimeSpan> _recentRoundTrips = [];
    private readonly Lock _recentLock = new();
    private readonly long[] _leaderMoves = new long[4];

    /// <summary>The heartbeat round-trip times per peer, measured while this node is the leader.</summary>
    public IReadOnlyList<(ulong Node, DurationHistogram Times)> RoundTrips => Volatile.Read(ref _roundTrips);

    /// <summary>The shorter of the last two round trips to a peer; null when none was measured.</summary>
    public TimeSpan? RecentRoundTripOf(ulong node)
    {
        lock (_recentLock)
        {
            return _recentRoundTrips.TryGetValue(node, out var time) ? time : null;
        }
    }

    /// <summary>
    /// Returns the number of automatic leadership transfers that this node started for the given reason.
    /// </summary>
    public long LeaderMovesFor(LeaderMoveReason reason) => Volatile.Read(ref _leaderMoves[(int)reason]);

    /// <summary>Duration of writing one Raft snapshot.</summary>
    internal DurationHistogram SnapshotSaves { get; } = new();

    internal OperationCounters Operations { get; } = new();

    /// <summary>Records the duration of one batch. Runs on the applier's thread.</summary>
    /// <param name="isReplay">Whether the node is replaying its log, in batches that are large, not slow.</param>
    internal void RecordApply(TimeSpan duration, bool isReplay)
    {
        Apply.Record((long)duration.TotalMicroseconds);
        SlowApplies += duration > SlowApply && !isReplay ? 1 : 0;
    }

    internal void CountLeaderMove(LeaderMoveReason reason) => Interlocked.Increment(ref _leaderMoves[(int)reason]);

    internal void SetRecentRoundTrip(ulong node, TimeSpan time)
    {
        lock (_recentLock)
        {
            _recentRoundTrips[node] = time;
        }
    }

    internal DurationHistogram RoundTripOf(ulong node)
    {
        foreach (var known in _roundTrips)
        {
            if (known.Node == node)
            {
                return known.Times;
            }
        }

        var times = new DurationHistogram();
        Volatile.Write(ref _roundTrips, [.. _roundTrips, (node, times)]);
        return times;
    }

    internal void CountFailedProposal(bool hasShortTimeout)
    {
        Interlocked.Increment(ref ProposalsFailed);
        Interlocked.Increment(ref hasShortTimeout ? ref ProposalsRushed : ref OwnProposalsFailed);
    }
}

using Kvorum.Node;
using static Kvorum.Server.Settings.ScalarSetting;

namespace Kvorum.Server.Settings;

/// <summary>
/// The table of numeric and boolean settings, grouped as in --help. The command line and the validation both
/// use it.
/// </summary>
internal static class ScalarSettings
{
    public static readonly ScalarSetting[] Requests =
    [
        Bytes("max-request-bytes", "The largest request, up to 32MiB.", 1, long.MaxValue,
            options => options.RequestBytesMax, (options, value) => options with { RequestBytesMax = value }) with
        { IsLenient = true },
        Count("max-txn-ops", "Operations in a transaction's branch, up to 65535.", 1, long.MaxValue,
            options => options.TxnOperationsMax, (options, value) => options with { TxnOperationsMax = value }) with
        { IsLenient = true },
    ];

    public static readonly ScalarSetting[] Raft =
    [
        Duration("heartbeat-interval", "Time between a leader's heartbeats.", 10, 10_000,
            options => options.HeartbeatInterval, (options, value) => options with { HeartbeatInterval = value }) with
        { IsLenient = true },
        Duration("election-timeout", "Time without a heartbeat before an election starts.",
            50, (long)ServerLimits.ElectionTimeoutMax.TotalMilliseconds,
            options => options.ElectionTimeout, (options, value) => options with { ElectionTimeout = value }),
        Duration("request-timeout", "How long a request may wait for a leader or a quorum.",
            10, (long)ServerLimits.RequestTimeoutMax.TotalMilliseconds,
            options => options.RequestTimeout, (options, value) => options with { RequestTimeout = value }) with
        { IsLenient = true },
        Duration("first-node-wait", "A single node's wait for former members at its start.", 0, 60_000,
            options => options.FirstNodeWait, (options, value) => options with { FirstNodeWait = value }),
        Bytes("snapshot-log-bytes", "Log bytes after which a snapshot is taken.", 4 << 10, 1L << 40,
            options => options.Node.SnapshotLogBytes,
            (options, value) => options.WithNode(node => node with { SnapshotLogBytes = value })) with
        { IsLenient = true },
        Count("snapshot-count", "Log entries after which a snapshot is taken; 0: by bytes only.", 0, long.MaxValue,
            options => options.Node.SnapshotEntries ?? 0,
            (options, value) => options.WithNode(node => node with { SnapshotEntries = value > 0 ? value : null })),
        Count("trailing-entries", "Applied entries kept in the log before a snapshot.", 0, 100_000_000,
            options => long.CreateSaturating(options.Node.TrailingEntries),
            (options, value) => options.WithNode(node => node with { TrailingEntries = (ulong)value })) with
        { IsLenient = true },
        Bytes("wal-segment-bytes", "Largest size of a log segment; the first has 1 MiB.", 64 << 10, 1L << 30,
            options => options.Node.WalSegmentBytes,
            (options, value) => options.WithNode(node => node with { WalSegmentBytes = value })) with
        { IsLenient = true },
        Bytes("snapshot-bytes-per-second", "Total rate limit for sending snapshots to peers.", 64 << 10, 1L << 40,
            options => options.Node.SnapshotBytesPerSecond,
            (options, value) => options.WithNode(node => node with { SnapshotBytesPerSecond = value })) with
        { IsLenient = true },
        Duration("slow-sync-max", "Sync latency above which a leader yields to a faster voter.", 10, 300_000,
            options => options.Node.SlowSyncMax,
            (options, value) => options.WithNode(node => node with { SlowSyncMax = value })) with
        { IsLenient = true },
        Count("leader-priority", "The healthy voter with the highest leads; 0: only if no other can.",
            0, NodeOptions.LeaderPriorityMax,
            options => options.Node.LeaderPriority,
            (options, value) => options.WithNode(node => node with { LeaderPriority = (int)value })) with
        { ValueName = "0..100" },
        Switch("leader-latency-moves", "Yield leadership to a voter that would commit much faster.",
            options => options.Node.MovesLeaderForLatency,
            (options, isOn) => options.WithNode(node => node with { MovesLeaderForLatency = isOn })),
    ];

    public static IEnumerable<ScalarSetting> All => Raft.Concat(Requests);
}

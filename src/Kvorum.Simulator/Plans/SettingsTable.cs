namespace Kvorum.Simulator;

/// <summary>The settings of a run by name, for scenario files and for the shrinker.</summary>
internal static class SettingsTable
{
    /// <summary>
    /// The name of the setting that records which seeded bug was active. It does not affect the plan itself.
    /// </summary>
    public const string MutantName = "mutant";

    private const long MillionMax = 1_000_000;

    private const long PerMinuteMax = 60_000;

    /// <summary>
    /// The minimum duration of the fault injection phase, in microseconds. All nodes of a new cluster need time to
    /// connect to each other before any node is isolated. Otherwise the remaining nodes would wait for the isolated
    /// node before voting.
    /// </summary>
    private const long SafetyPhaseMin = 500_000;

    /// <summary>
    /// The shortest liveness or convergence phase: the time within which a majority must respond and replicas must
    /// converge.
    /// </summary>
    private const long DeadlinePhaseMin = 20_000_000;

    private const long PhaseMax = 600_000_000;

    /// <summary>
    /// The upper limit for the mean delay of a message or disk sync. With much longer delays, no leader could be
    /// elected.
    /// </summary>
    private const long DelayMax = 100_000;

    /// <summary>
    /// The upper limit for the one-way network latency. A scenario with more than 150 ms must also raise the nodes'
    /// timeouts, as an operator would.
    /// </summary>
    private const long DistanceMax = 500_000;

    private static readonly Setting[] OfTheCluster =
    [
        new("voters", s => s.Voters, (s, v) => s with { Voters = (int)v }, Min: 1, Max: SimSettings.VotersMax),
        new(
            "learners", s => s.Learners,
            (s, v) => s with { Learners = (int)v }, Max: SimSettings.NodeSlotsMax - SimSettings.VotersMax),
        new(
            "tick-us", s => s.TickMicroseconds,
            (s, v) => s with { TickMicroseconds = (int)v }, Min: 1_000, Max: 1_000_000),
        new(
            "heartbeat-ticks", s => s.HeartbeatTicks,
            (s, v) => s with { HeartbeatTicks = (int)v }, Min: 1, Max: 1_000),
        new(
            "election-ticks", s => s.ElectionTicks,
            (s, v) => s with { ElectionTicks = (int)v }, Min: 2, Max: 10_000),
        new("append-entries-max", s => s.AppendEntriesMax, (s, v) => s with { AppendEntriesMax = (int)v }, Min: 1),
        new(
            "inflight-messages-max", s => s.InflightMessagesMax,
            (s, v) => s with { InflightMessagesMax = (int)v }, Min: 1, Max: 4_096),
        new(
            "wal-segment-bytes", s => s.WalSegmentBytes,
            (s, v) => s with { WalSegmentBytes = v }, Min: 512, Max: 1024 * 1024 * 1024),
        new(
            "snapshot-log-bytes", s => s.SnapshotLogBytes,
            (s, v) => s with { SnapshotLogBytes = v }, Min: 1, Max: Setting.LongMax),
        new(
            "snapshot-chunk-bytes", s => s.SnapshotChunkBytesMax,
            (s, v) => s with { SnapshotChunkBytesMax = (int)v }, Min: 1, Max: 1024 * 1024),
        new(
            "snapshot-chunks-inflight", s => s.SnapshotChunksInflightMax,
            (s, v) => s with { SnapshotChunksInflightMax = (int)v }, Min: 1, Max: 64),
        new(
            "defers-commit-notices", s => s.DefersCommitNotices ? 1 : 0,
            (s, v) => s with { DefersCommitNotices = v != 0 }, Max: 1),
        new("trailing-entries", s => s.TrailingEntries, (s, v) => s with { TrailingEntries = (int)v }),
        new(
            "session-idle-us", s => s.SessionIdle,
            (s, v) => s with { SessionIdle = v }, Min: 1_000_000, Max: Setting.LongMax),
        new(
            "memory-bytes", s => s.MemoryBytesMax,
            (s, v) => s with { MemoryBytesMax = v }, Min: 64 * 1024, Max: Setting.LongMax),
        new("value-bytes", s => s.ValueBytes, (s, v) => s with { ValueBytes = (int)v }, Max: 64 * 1024),
        new("clients", s => s.Clients, (s, v) => s with { Clients = (int)v }, Min: 1, Max: 64),
        new("keys", s => s.Keys, (s, v) => s with { Keys = (int)v }),
        new(
            "operations-per-second", s => s.OperationsPerSecond,
            (s, v) => s with { OperationsPerSecond = (int)v }, Min: 1),
        new(
            "leases-per-minute", s => s.LeasesPerMinute,
            (s, v) => s with { LeasesPerMinute = (int)v }, Max: PerMinuteMax),
        new(
            "ttl-writes-per-minute", s => s.TtlWritesPerMinute,
            (s, v) => s with { TtlWritesPerMinute = (int)v }, Max: PerMinuteMax),
        new(
            "lease-checkpoint-us", s => s.LeaseCheckpoint,
            (s, v) => s with { LeaseCheckpoint = v }, Min: 100_000, Max: Setting.LongMax),
        new(
            "compactions-per-minute", s => s.CompactionsPerMinute,
            (s, v) => s with { CompactionsPerMinute = (int)v }, Max: PerMinuteMax),
        new("quota-bytes", s => s.QuotaBytes, (s, v) => s with { QuotaBytes = (int)v }, Max: 1 << 30),
        new(
            "quota-changes-per-minute", s => s.QuotaChangesPerMinute,
            (s, v) => s with { QuotaChangesPerMinute = (int)v }, Max: PerMinuteMax),
        new(
            "request-timeout-us", s => s.RequestTimeout,
            (s, v) => s with { RequestTimeout = v }, Min: 1, Max: Setting.LongMax),
        new(
            "safety-phase-us", s => s.SafetyPhase,
            (s, v) => s with { SafetyPhase = v }, Min: SafetyPhaseMin, Max: PhaseMax),
        new(
            "liveness-phase-us", s => s.LivenessPhase,
            (s, v) => s with { LivenessPhase = v }, Min: DeadlinePhaseMin, Max: PhaseMax),
        new(
            "convergence-phase-us", s => s.ConvergencePhase,
            (s, v) => s with { ConvergencePhase = v }, Min: DeadlinePhaseMin, Max: PhaseMax),
    ];

    private static readonly Setting[] OfItsSurroundings =
    [
        new("drop-ppm", s => s.DropPerMillion, (s, v) => s with { DropPerMillion = (int)v }, Max: MillionMax),
        new(
            "duplicate-ppm", s => s.DuplicatePerMillion,
            (s, v) => s with { DuplicatePerMillion = (int)v }, Max: MillionMax),
        new(
            "late-copy-ppm", s => s.LateDuplicatePerMillion,
            (s, v) => s with { LateDuplicatePerMillion = (int)v }, Max: MillionMax),
        new("reorder-ppm", s => s.ReorderPerMillion, (s, v) => s with { ReorderPerMillion = (int)v }, Max: MillionMax),
        new("delay-min-us", s => s.DelayMin, (s, v) => s with { DelayMin = (int)v }, Max: DistanceMax),
        new("site-delay-us", s => s.SiteDelay, (s, v) => s with { SiteDelay = (int)v }, Max: DistanceMax),
        new("sites", s => s.Sites, (s, v) => s with { Sites = (int)v }, Min: 1, Max: SimSettings.NodeSlotsMax),
        new("link-bytes-per-second", s => s.LinkBytesPerSecond, (s, v) => s with { LinkBytesPerSecond = (int)v }),
        new("delay-mean-us", s => s.DelayMean, (s, v) => s with { DelayMean = (int)v }, Max: DelayMax),
        new(
            "heavy-tail-ppm", s => s.HeavyTailPerMillion,
            (s, v) => s with { HeavyTailPerMillion = (int)v }, Max: MillionMax),
        new("sync-mean-us", s => s.SyncMean, (s, v) => s with { SyncMean = (int)v }, Max: DelayMax),
        new(
            "slow-sync-ppm", s => s.SlowSyncPerMillion,
            (s, v) => s with { SlowSyncPerMillion = (int)v }, Max: MillionMax),
        new(
            "apply-delay-mean-us", s => s.ApplyDelayMean,
            (s, v) => s with { ApplyDelayMean = (int)v }, Max: 1_000_000),
        new("crash-keeps", s => s.CrashKeeps, (s, v) => s with { CrashKeeps = (int)v }, Max: 3),
        new(
            "clock-drift-ppm", s => s.ClockDriftPerMillion,
            (s, v) => s with { ClockDriftPerMillion = (int)v }, Min: -MillionMax, Max: MillionMax),
        new("new-builds", s => s.NewBuilds, (s, v) => s with { NewBuilds = (int)v }, Max: SimSettings.NodeSlotsMax),
        new(
            "auth-changes-per-minute", s => s.AuthChangesPerMinute,
            (s, v) => s with { AuthChangesPerMinute = (int)v }, Max: 60_000),
        new("leader-priorities", s => s.LeaderPriorities, (s, v) => s with { LeaderPriorities = (int)v }),
        new("slow-member", s => s.SlowMember, (s, v) => s with { SlowMember = (int)v }, Max: SimSettings.NodeSlotsMax),
        new("slow-part", s => s.SlowPart, (s, v) => s with { SlowPart = (int)v }, Max: 2),
        new("windows-disk", s => s.HasWindowsDisk ? 1 : 0, (s, v) => s with { HasWindowsDisk = v != 0 }, Max: 1),
        new("watchers", s => s.Watchers, (s, v) => s with { Watchers = (int)v }, Max: 16),
        new(
            "beyond-tolerance", s => s.IsBeyondTolerance ? 1 : 0,
            (s, v) => s with { IsBeyondTolerance = v != 0 }, Max: 1),
        new(MutantName, s => s.Mutant, (s, v) => s with { Mutant = (int)v }),
    ];

    /// <summary>All settings except the fault rates, because a plan lists its faults explicitly.</summary>
    public static IReadOnlyList<Setting> All { get; } = [.. OfTheCluster, .. OfItsSurroundings];

    /// <summary>
    /// The setting for the duration of the fault injection phase, which the shrinker halves to simplify a failing run.
    /// The other phases must not be shortened: their durations are deadlines, so a shorter one would itself cause a
    /// liveness violation (check V1).
    /// </summary>
    public static Setting SafetyPhase { get; } = All.First(setting => setting.Name == "safety-phase-us");

    private static readonly SimSettings Default = new();

    /// <summary>Lists the settings that differ from their defaults.</summary>
    public static IEnumerable<Setting> Changed(SimSettings settings) =>
        All.Where(setting => setting.Get(settings) != setting.Get(Default));

    public static SimSettings Reset(SimSettings settings, Setting setting) =>
        setting.With(settings, setting.Get(Default));

    public static Setting? Find(string name) => All.FirstOrDefault(setting => setting.Name == name);
}

/// <summary>Describes one setting: its name in scenario files, and the functions that read and change it.</summary>
/// <param name="Min">The smallest value that a scenario file may have.</param>
/// <param name="Max">The largest value that a scenario file may have.</param>
internal sealed record Setting(
    string Name, Func<SimSettings, long> Get, Func<SimSettings, long, SimSettings> With, long Min = 0,
    long Max = int.MaxValue)
{
    /// <summary>An upper bound for times and sizes that is larger than any run needs.</summary>
    public const long LongMax = 1_000_000_000_000;
}

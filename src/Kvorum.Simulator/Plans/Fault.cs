namespace Kvorum.Simulator;

/// <summary>The kinds of fault that a plan can inject. The values must stay stable for runs to be replayable.</summary>
public enum FaultKind : byte
{
    // Network faults. Nodes is the isolated group, or the two ends of a link.
    Partition = 1,
    OneWay = 2,
    Bridge = 3,
    MajoritiesRing = 4,
    Flap = 5,
    SlowLink = 6,
    HalfOpen = 7,
    CorruptFrame = 8,
    ClientCut = 9,

    // Process faults.
    Crash = 20,
    CrashAtDiskOperation = 21,
    CrashAfterSend = 22,
    Pause = 23,
    RestartLoop = 24,
    PowerLoss = 25,
    GracefulStop = 26,

    // Amount has the decimal digits DSOO. D is 1 if the node is first down for Duration. S is the number of syncs
    // between the next snapshot's rename and the kill; if Amount is below 100, the kill follows a rename in the log
    // directory instead. OO is the disk operation during recovery at which the power fails.
    KillThenPowerLoss = 27,

    // For Duration, the process alternates between pauses of Amount and brief runs. Its clock keeps running.
    Starve = 35,

    // For Duration, each turn of the applier takes Amount. An odd Amount slows all nodes, as a large delete does.
    SlowApply = 36,

    // Disk faults.
    SlowDisk = 40,
    SyncError = 41,
    ReadError = 42,
    DiskFull = 43,
    BitRot = 44,
    MisdirectedWrite = 45,
    LostWrite = 46,
    WipedDirectory = 47,
    OldBackup = 48,
    TornTail = 49,
    StaleWrite = 50,

    // Data loss beyond the cluster's tolerance, only in runs that enable it. Nodes lists the nodes that lose data.
    WipedMajority = 51,
    RottenCopies = 52,

    // ENOSPC from any call that writes, as on a copy-on-write file system. Amount: per million calls.
    NoSpace = 53,

    // Clock faults.
    ClockDrift = 60,
    ClockJump = 61,

    // Membership and leadership changes.
    AddMember = 80,
    RemoveMember = 81,
    ReplaceMember = 82,
    TransferLeadership = 83,
    TakeSnapshot = 84,
    OldLeaderReturns = 85,
    UpdateMember = 86,
    MoveMember = 87,

    // Upgrades. UpgradeNode upgrades the first node that has the old build, searching from the one in Nodes. With an
    // odd Amount, FinalizeUpgrade races with a rollback of the preceding node.
    UpgradeNode = 100,
    RollBackNode = 101,
    FinalizeUpgrade = 102,
}

/// <summary>
/// One planned fault. A plan lists its faults explicitly, so that the shrinker can remove any of them.
/// </summary>
/// <param name="Number">The key of the fault's random draws. It is unchanged when other faults are removed.</param>
/// <param name="At">Virtual time in microseconds.</param>
/// <param name="Duration">How long the fault lasts; 0 if it is instantaneous.</param>
/// <param name="Nodes">The affected node slots, numbered from 1. Their meaning depends on the kind.</param>
/// <param name="Amount">
/// A kind-specific quantity, such as disk operations until the crash, bytes, or parts per million.
/// </param>
public sealed record Fault(int Number, FaultKind Kind, long At, long Duration, IReadOnlyList<int> Nodes, long Amount);

/// <summary>One planned request of a client.</summary>
/// <param name="Number">The key of the operation's random draws.</param>
/// <param name="At">The earliest send time. The client first finishes its previous request.</param>
/// <param name="Steps">What it does; <see cref="Step.Seen"/> is null.</param>
/// <param name="IsLocal">Whether it is a possibly stale read, which skips the read barrier.</param>
/// <param name="HasSession">
/// Whether the write has a session stamp. Without one, it is not retried after an unknown outcome.
/// </param>
public sealed record PlannedOperation(
    int Number, int Client, long At, IReadOnlyList<Step> Steps, bool IsLocal, bool HasSession);

/// <summary>
/// The complete input of a run, created from a seed, from a scenario file or by the shrinker. A plan gives the same
/// trace hash in every process and build configuration.
/// </summary>
public sealed record SimPlan(
    ulong Seed, SimSettings Settings, IReadOnlyList<Fault> Faults, IReadOnlyList<PlannedOperation> Operations);

namespace Kvorum.Simulator;

/// <summary>The kinds of fault that a plan can inject. The values must stay stable for runs to be replayable.</summary>
public enum FaultKind : byte
{
    // Network faults. Fault.Nodes selects a group of nodes. Most kinds affect the links between that group and the
    // remaining nodes.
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

    // Kills the process just before a sync, and then cuts the power while it recovers. Amount has the decimal digits
    // DSOO. D is 1 if the node is first down for Duration. S is the number of syncs that complete before the kill,
    // counted from the next sync of the snapshot directory (or of the log directory, if Amount is below 100). OO is the
    // number of the disk operation during recovery at which the power fails.
    KillThenPowerLoss = 27,

    // For Duration, the process alternates between pauses of Amount microseconds and brief runs. Its clock keeps
    // running.
    Starve = 35,

    // For Duration, each batch of work by the thread that applies entries takes Amount microseconds. If Amount is odd,
    // this affects all nodes, as a large delete would.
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

    // Any disk call that writes may fail with ENOSPC, as on a copy-on-write file system. Amount is the number of
    // failures per million calls.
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

    // Upgrades. UpgradeNode upgrades the first node that still runs the old build, searching from the node in
    // Fault.Nodes. FinalizeUpgrade asks the node in Fault.Nodes to finalize. If Amount is odd, it also rolls the
    // preceding node back to the old build, so that the rollback races with the finalization.
    UpgradeNode = 100,
    RollBackNode = 101,
    FinalizeUpgrade = 102,
}

/// <summary>
/// One planned fault. A plan lists its faults explicitly, so that the shrinker, which minimizes a failing plan, can
/// remove any of them.
/// </summary>
/// <param name="Number">
/// Identifies the fault, and selects the random numbers that the fault uses. It stays the same when the shrinker
/// removes other faults.
/// </param>
/// <param name="At">When the fault begins, in microseconds of virtual time.</param>
/// <param name="Duration">How long the fault lasts; 0 if it is instantaneous.</param>
/// <param name="Nodes">The affected node slots, numbered from 1. Their meaning depends on the kind.</param>
/// <param name="Amount">
/// A kind-specific quantity, such as disk operations until the crash, bytes, or parts per million.
/// </param>
public sealed record Fault(int Number, FaultKind Kind, long At, long Duration, IReadOnlyList<int> Nodes, long Amount);

/// <summary>One planned request of a client.</summary>
/// <param name="Number">Identifies the operation within its plan.</param>
/// <param name="At">The earliest send time. The client first finishes its previous request.</param>
/// <param name="Steps">The steps to execute. Their <see cref="Step.Seen"/> is still null.</param>
/// <param name="IsLocal">Whether the operation is a serializable read, which skips ReadIndex and may be stale.</param>
/// <param name="HasSession">
/// Whether the write carries a session id and sequence number for deduplication. Without them, it is not retried after
/// an unknown outcome.
/// </param>
public sealed record PlannedOperation(
    int Number, int Client, long At, IReadOnlyList<Step> Steps, bool IsLocal, bool HasSession);

/// <summary>
/// The complete input of a run, created from a seed, from a scenario file or by the shrinker. A plan gives the same
/// trace hash in every process and build configuration.
/// </summary>
public sealed record SimPlan(
    ulong Seed, SimSettings Settings, IReadOnlyList<Fault> Faults, IReadOnlyList<PlannedOperation> Operations);

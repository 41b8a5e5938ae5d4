namespace Kvorum.SystemTests.Identity;

internal enum Act
{
    /// <summary>30 seconds pass: every handshake, election, probe and restart happens until nothing changes.</summary>
    Wait,
    Write,
    Handshake,
    Start,
    Stop,
    PowerCut,
    PowerOn,
    Isolate,
    Heal,

    // The advice of messages.
    Join,
    DropForceFlag,
    StopOthers,
    DeleteSplitRecord,
    DeleteReplacedFile,

    // Accidents and recoveries. Each stops the node, changes its disk or flags, and starts it.
    Wipe,
    RollBack,
    MountForeignDisk,
    Force,
    RestoreAsMember,
    RestoreAlone,
    RestoreAloneWithFullList,
    RestoreAloneAndIgnore,

    // Only for the set-up.
    SaveBackup,
    SaveImage,
    RetireDisks,
}

/// <param name="Peer">The machine that is dialled in a handshake.</param>
internal readonly record struct ModelStep(Act Act, int Machine = 0, int Peer = 0)
{
    public bool IsAccident => Act is >= Act.Wipe and <= Act.RestoreAloneAndIgnore;

    public static implicit operator ModelStep(Act act) => new(act);

    public static implicit operator ModelStep((Act Act, int Machine) step) => new(step.Act, step.Machine);

    public override string ToString() => Act switch
    {
        Act.Wait or Act.PowerCut or Act.PowerOn or Act.Heal or Act.RetireDisks => $"{Act}",
        Act.Handshake => $"n{Machine} dials n{Peer}",
        _ => $"{Act} n{Machine}",
    };
}

/// <summary>What stays the same throughout a search.</summary>
/// <param name="IsGrown">The cluster began as n0 alone, and the others joined.</param>
/// <param name="OldMachines">The bit mask of the machines that run release 0.5.</param>
internal sealed record ModelSetup(bool IsGrown, bool IsSupervised, int OldMachines)
{
    /// <summary>The order in which machines dial and campaign during a wait.</summary>
    public int[] Order { get; init; } = [0, 1, 2];

    /// <summary>Builds a cluster twice, and keeps a backup and disks that lack its last write.</summary>
    public ModelStep[] Steps => IsGrown
        ?
        [
            Act.Start, (Act.Join, 1), (Act.Join, 2), Act.Write, Act.PowerCut, Act.RetireDisks,
            Act.Start, Act.Write, Act.PowerCut, Act.SaveImage, Act.Start, (Act.Join, 1), (Act.Join, 2), Act.SaveBackup,
            Act.PowerCut, (Act.SaveImage, 1), (Act.SaveImage, 2), Act.PowerOn, Act.Write,
        ]
        :
        [
            Act.PowerOn, Act.Write, Act.PowerCut, Act.RetireDisks, Act.PowerOn, Act.Write, Act.SaveBackup,
            Act.PowerCut, Act.SaveImage, (Act.SaveImage, 1), (Act.SaveImage, 2), Act.PowerOn, Act.Write,
        ];

    public bool IsOld(int machine) => (OldMachines & (1 << machine)) != 0;

    public override string ToString() => $"{(IsGrown ? "grown" : "static")}, {(IsSupervised ? "" : "un")}supervised, "
        + $"0.5 on [{string.Join(' ', World.All.Where(IsOld))}]";
}

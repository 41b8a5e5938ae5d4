namespace Kvorum.Simulator;

/// <summary>Draws the planned faults of a run.</summary>
internal static class FaultPlan
{
    private const long Minute = 60_000_000;

    public static IReadOnlyList<Fault> Draw(ulong seed, SimSettings settings)
    {
        var random = new KeyedRandom(seed);
        var faults = new List<Fault>();
        foreach (var rate in settings.Faults)
        {
            var howMany = new RandomSequence(random, RandomStreamId.Plan, (ulong)rate.Kind << 32);
            var perRun = rate.PerMinute * settings.SafetyPhase;
            var count = perRun / Minute + (howMany.Below((int)Minute) < perRun % Minute ? 1 : 0);
            for (var i = 0; i < count; i++)
            {
                var rng = new RandomSequence(random, RandomStreamId.Plan, ((ulong)rate.Kind << 32) | (uint)(i + 1));
                faults.Add(Draw(((int)rate.Kind << 16) + i, rate, settings, rng));
            }
        }

        if (settings.IsBeyondTolerance)
        {
            faults.Add(LossPlan.Draw(seed, settings));
        }

        faults.Sort(static (left, right) => (left.At, left.Number).CompareTo((right.At, right.Number)));
        return faults;
    }

    private static Fault Draw(int number, FaultRate rate, SimSettings settings, RandomSequence rng)
    {
        var nodes = settings.Voters + settings.Learners;
        var places = Enumerable.Range(1, nodes).ToList();
        rng.Shuffle(places);
        var group = IsOfGroups(rate.Kind) && nodes > 1 ? 1 + rng.Below(nodes - 1) : 1;
        return new Fault(
            number, rate.Kind, rng.Between(0, settings.SafetyPhase), 1_000 + rng.Exponential(rate.DurationMean),
            [.. places.Take(group)], Amount(rate.Kind, settings, rng));
    }

    private static bool IsOfGroups(FaultKind kind) => kind < FaultKind.Crash;

    private static long Amount(FaultKind kind, SimSettings settings, RandomSequence rng) => kind switch
    {
        FaultKind.Flap => rng.Between(20_000, 500_000),
        FaultKind.SlowLink => rng.Pick([5_000L, 50_000, 500_000]),
        FaultKind.CrashAtDiskOperation => rng.Pick([1L, 2, 3, 5, 8, 20]),
        FaultKind.CrashAfterSend => rng.Pick([1L, 1, 2, 5, 20]),
        FaultKind.Starve => rng.Pick([100_000L, 400_000]),
        FaultKind.SlowApply => rng.Pick([400_000L, 1_500_000, 8_000_000]) + rng.Below(2),
        FaultKind.RestartLoop => rng.Pick([20_000L, 100_000, 500_000]),
        FaultKind.SlowDisk => rng.Pick([10_000L, 100_000, 1_000_000]),
        FaultKind.DiskFull => rng.Pick([0L, 512, 8_192, settings.WalSegmentBytes]),
        FaultKind.NoSpace => rng.Pick([1_000_000L, 300_000, 50_000]),
        FaultKind.KillThenPowerLoss => rng.Pick([0, 0, 200, 200, 300, 1_000, 1_000, 1_200]) + rng.Between(5, 13),
        FaultKind.BitRot => rng.Pick([1L, 1, 4, 16]),
        FaultKind.TornTail => rng.Pick([1L, 40, 300, 4_096]),
        FaultKind.ClockDrift => rng.Pick([-500_000L, -50_000, 50_000, 1_000_000]),
        FaultKind.ClockJump => rng.Pick([20_000L, 500_000, 5_000_000, 3_600_000_000]),
        _ => rng.Below(1_000),
    };
}

namespace Kvorum.Harness.Verify;

/// <summary>Chooses the fault of each round.</summary>
internal static class FaultSchedule
{
    public const string None = "none";

    public static IReadOnlyList<string> Faults { get; } =
    [
        "kill", "kill-all", "pause", "partition", "delay", "full-disk", "hung-disk", "memory", "large-values",
        "membership", "compaction",
    ];

    /// <summary>
    /// Yields the fault to inject in each round. The faults come in passes, and each pass contains all enabled faults
    /// in random order. The first pass at each cluster version always runs to its end, even beyond the time limit. In
    /// an upgrade test, each pass starts by downgrading the nodes and upgrading them again. That stops once the upgrade
    /// is finalized, in the second half of the run.
    /// </summary>
    public static IEnumerable<string> Of(VerifySettings settings, Func<TimeSpan> elapsed)
    {
        var random = new Random(settings.Seed);
        var canRollBack = settings.OldProgram is not null;
        for (var isFirst = true; isFirst || canRollBack || elapsed() < settings.Duration; isFirst = false)
        {
            string[] transitions = !canRollBack ? []
                : isFirst ? ["upgrade", "rollback", "upgrade"]
                : elapsed() < settings.Duration / 2 ? ["rollback", "upgrade"]
                : ["finalize"];
            canRollBack &= transitions is not ["finalize"];
            var isWhole = isFirst || transitions is ["finalize"];
            var faults = settings.Faults.ToArray();
            random.Shuffle(faults);
            foreach (var fault in transitions.Concat(faults.TakeWhile(_ => isWhole || elapsed() < settings.Duration)))
            {
                yield return fault;
            }
        }
    }
}

namespace Kvorum.Harness.Verify;

/// <summary>
/// A kind of event that a verification run checks, and how many such events the run must see in order to pass.
/// </summary>
internal sealed record Coverage(string Name, int Min)
{
    public static readonly Coverage GrpcOperations = new("gRPC operations", 50);
    public static readonly Coverage RestOperations = new("REST operations", 50);
    public static readonly Coverage WatchEvents = new("watch events", 50);
    public static readonly Coverage LeaseExpiries = new("lease expiries", 1);
    public static readonly Coverage LockAcquisitions = new("lock acquisitions", 1);
    public static readonly Coverage Diagnoses = new("lasting faults diagnosed", 0);
    public static readonly Coverage Upgrades = new("upgrades that a lock survived", 1);
    public static readonly Coverage Rollbacks = new("rollbacks that a lock survived", 1);

    public static IEnumerable<Coverage> Of(VerifySettings settings) =>
    [
        GrpcOperations, RestOperations, WatchEvents, LeaseExpiries, LockAcquisitions, Diagnoses,
        .. settings.OldProgram is null ? [] : new[] { Upgrades, Rollbacks },
    ];

    /// <summary>
    /// Lists the coverage requirements that a run has not met. If there are any, the run is inconclusive.
    /// </summary>
    public static IEnumerable<string> Gaps(VerifySettings settings, RunStatistics statistics)
    {
        var verified = statistics.Rounds.FindAll(round => round.IsVerified);
        var total = statistics.Rounds.Count;
        var finalized = statistics.Rounds.SkipWhile(round => round.Fault != "finalize")
            .Where(round => round.IsVerified).Select(round => round.Fault);
        return
        [
            .. Of(settings).Where(item => statistics[item] < item.Min)
                .Select(item => $"{statistics[item]} of {item.Min} {item.Name}"),
            .. settings.Faults.Except(verified.Select(round => round.Fault)).Select(fault => $"no '{fault}' round"),
            .. (settings.OldProgram is null ? [] : settings.Faults.Except(finalized))
                .Select(fault => $"no '{fault}' round after finalizing"),

            // Allow a tenth of the rounds to be unverified, plus one for a round that was interrupted.
            .. total - verified.Count > 1 + (total / 10) ? [$"{verified.Count} of {total} rounds"] : (string[])[],
        ];
    }
}

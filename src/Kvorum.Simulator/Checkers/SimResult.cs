namespace Kvorum.Simulator;

/// <summary>A violated invariant or a failed history check.</summary>
/// <param name="Rule">The invariant's id, such as "R1", or the name of a history checker.</param>
/// <param name="At">Virtual time in microseconds.</param>
public sealed record Violation(string Rule, string Explanation, long At);

/// <summary>The result of a simulation run.</summary>
public sealed record SimResult
{
    public required SimPlan Plan { get; init; }

    /// <summary>The violation that failed the run; null if the run passed.</summary>
    public required Violation? Violation { get; init; }

    /// <summary>A hash chained over every event. The same plan gives the same hash in every process.</summary>
    public required ulong TraceHash { get; init; }

    public required IReadOnlyList<Operation> History { get; init; }

    /// <summary>Each history checker's result. The first that is not valid becomes the run's violation.</summary>
    public required IReadOnlyList<Verdict> Verdicts { get; init; }

    /// <summary>The length of the run, in microseconds of virtual time.</summary>
    public required long SimulatedTime { get; init; }

    public required long Events { get; init; }

    /// <summary>Counts of injected faults, dropped messages and similar events, by name.</summary>
    public required IReadOnlyDictionary<string, long> Injected { get; init; }

    /// <summary>Coverage counters: how often each named state was reached.</summary>
    public required IReadOnlyDictionary<string, long> CoverageCounts { get; init; }

    /// <summary>
    /// Whether too many replicas were lost to continue, and every affected node correctly stopped and reported the
    /// reason.
    /// </summary>
    public required bool IsSafeHalt { get; init; }
}

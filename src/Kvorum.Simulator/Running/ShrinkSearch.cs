namespace Kvorum.Simulator;

/// <summary>Runs candidate plans in parallel, and keeps the smallest known plan that still fails.</summary>
/// <remarks>
/// The choice depends on the order of the candidates, not on which thread finishes first. Only a time limit can make
/// two searches differ.
/// </remarks>
/// <param name="run">Runs a plan up to a moment of virtual time.</param>
/// <param name="isOver">Checked before each round of runs; true ends the search.</param>
/// <param name="runsMax">The maximum number of runs.</param>
/// <param name="workers">The number of plans to run in parallel.</param>
/// <param name="failure">The original failure. A candidate must violate the same invariant.</param>
internal sealed class ShrinkSearch(
    Func<SimPlan, long, SimResult> run, Func<bool> isOver, int runsMax, int workers, SimResult failure)
{
    private readonly string _rule = failure.Violation!.Rule;

    /// <summary>The smallest failing result found.</summary>
    public SimResult Best { get; private set; } = failure;

    public SimPlan Plan => Best.Plan;

    /// <summary>Runs made so far.</summary>
    public int Runs { get; private set; }

    public bool MayRun => Runs < runsMax && !isOver();

    /// <summary>
    /// The virtual time at which a candidate that has not failed is abandoned. This saves most of a run's cost, which
    /// comes after the point of failure.
    /// </summary>
    private long TimeLimit
    {
        get
        {
            const long Slack = 3_000_000;
            var at = Best.Violation!.At;
            return at > long.MaxValue / 2 ? long.MaxValue : at + at / 4 + Slack;
        }
    }

    /// <summary>
    /// Runs the candidate plan, and makes it the new <c>Best</c> if it violates the same invariant as the original
    /// failure.
    /// </summary>
    public bool Try(SimPlan candidate) => First([candidate]) == 0;

    /// <summary>
    /// Runs the candidate plans. The first one that violates the same invariant as the original failure becomes the new
    /// <c>Best</c>.
    /// </summary>
    /// <returns>The candidate's index; −1 if there is none.</returns>
    public int First(IReadOnlyList<SimPlan> candidates)
    {
        for (var from = 0; from < candidates.Count && MayRun; from += workers)
        {
            var count = Math.Min(workers, candidates.Count - from);
            var results = new SimResult?[count];
            var timeLimit = TimeLimit;
            var start = from;
            Parallel.For(0, count, new ParallelOptions { MaxDegreeOfParallelism = workers }, i =>
            {
                if (!IsTheSame(candidates[start + i]))
                {
                    results[i] = run(candidates[start + i], timeLimit);
                }
            });
            Runs += results.Count(result => result is not null);
            for (var i = 0; i < count; i++)
            {
                if (results[i] is { } result && result.Violation?.Rule == _rule)
                {
                    Best = result;
                    return from + i;
                }
            }
        }

        return -1;
    }

    private bool IsTheSame(SimPlan plan) =>
        plan.Seed == Plan.Seed && plan.Faults.Count == Plan.Faults.Count
        && plan.Operations.Count == Plan.Operations.Count && plan.Settings == Plan.Settings;
}

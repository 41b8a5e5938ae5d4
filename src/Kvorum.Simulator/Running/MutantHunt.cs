namespace Kvorum.Simulator;

/// <summary>The result of searching for a random seed whose simulation exposes a deliberately injected bug.</summary>
/// <param name="Mutant">The bug's number; 0 for production code.</param>
/// <param name="Seeds">
/// The number of seeds up to and including the first failing one, or of all seeds run if none failed.
/// </param>
/// <param name="Seed">The first failing seed; null if none failed or the checkers' self-test found the bug.</param>
/// <param name="Violation">The violation that exposed the bug.</param>
public sealed record MutantVerdict(int Mutant, int Seeds, ulong? Seed, Violation? Violation);

/// <summary>
/// Searches for a random seed whose simulation exposes a deliberately injected bug. It uses the same plans and checks
/// as for production code. The active bug is a process-wide setting, so a process can test only one bug at a time.
/// </summary>
public static class MutantHunt
{
    /// <summary>
    /// Runs simulations with consecutive seeds, starting at <paramref name="first"/>, until one fails or <c>budget</c>
    /// seeds have run.
    /// </summary>
    /// <param name="mutant">
    /// The number of the injected bug that the caller has activated. This method only reports the number, and does not
    /// activate the bug.
    /// </param>
    /// <param name="threads">The number of seeds to run in parallel. The result does not depend on it.</param>
    /// <param name="cancel">Stops the search, which then returns its result so far.</param>
    public static MutantVerdict Hunt(int mutant, ulong first, int budget, int threads, CancellationToken cancel)
    {
        if (CheckerSelfTest.Run() is { } blind)
        {
            return new MutantVerdict(mutant, 0, null, blind);
        }

        var next = -1;
        var best = budget;
        var done = 0;
        var gate = new Lock();
        Violation? violation = null;
        var options = new ParallelOptions { MaxDegreeOfParallelism = threads };
        Parallel.For(0, threads, options, _ =>
        {
            while (!cancel.IsCancellationRequested)
            {
                var place = Interlocked.Increment(ref next);
                if (place >= Volatile.Read(ref best))
                {
                    return;
                }

                var found = Run(mutant, first + (ulong)place);
                lock (gate)
                {
                    done++;
                    if (found is not null && place < best)
                    {
                        best = place;
                        violation = found;
                    }
                }
            }
        });

        return violation is null
            ? new MutantVerdict(mutant, done, null, null)
            : new MutantVerdict(mutant, best + 1, first + (ulong)best, violation);
    }

    private static Violation? Run(int mutant, ulong seed)
    {
        var plan = Simulation.Plan(seed);
        return Simulation.Run(plan with { Settings = plan.Settings with { Mutant = mutant } }).Violation;
    }
}

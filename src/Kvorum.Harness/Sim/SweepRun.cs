using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>
/// Runs a range of seeds and shows the progress. It stops after the last seed, at the limit on time or failures, or on
/// Ctrl-C.
/// </summary>
internal sealed class SweepRun(SweepOptions options, Func<ulong, SimPlan> plan, TimeSpan? timeMax)
{
    public Action<ulong, SimResult>? OnSeed { get; init; }

    /// <summary>
    /// The function that runs one simulation plan. A caller can replace it, for example to write a trace file.
    /// </summary>
    public Func<SimPlan, SimResult> Run { get; init; } = static wanted => Simulation.Run(wanted);

    /// <returns>The totals, even after an early stop, and the elapsed time.</returns>
    public async Task<(SweepTotals Totals, TimeSpan Elapsed)> RunAsync(string what, CancellationToken cancel)
    {
        var sweep = new SeedSweep(options, plan, Run) { OnSeed = OnSeed };
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        if (timeMax is { } time)
        {
            limit.CancelAfter(time);
        }

        using var stopping = limit.Token.Register(sweep.Stop);
        using var progress = new SimProgress(
            sweep, what, options.Count == long.MaxValue ? null : options.Count, timeMax);
        var totals = await Task.Run(sweep.Run, CancellationToken.None).ConfigureAwait(false);
        return (totals, progress.Elapsed);
    }
}

namespace Kvorum.Simulator;

/// <summary>The simulator's entry point: creates plans from seeds, and runs them.</summary>
/// <remarks>Runs may execute in parallel. Each uses only its calling thread and shares no state with others.</remarks>
public static class Simulation
{
    /// <summary>
    /// Generates a plan from a seed: randomized settings (as in swarm testing), faults and client operations.
    /// </summary>
    /// <param name="voters">The initial number of voters; null to derive it from the seed.</param>
    /// <param name="rate">Client operations per simulated second; null to derive the rate from the seed.</param>
    public static SimPlan Plan(ulong seed, int? voters = null, int? rate = null)
    {
        var drawn = SwarmSettings.Draw(seed);
        return Plan(seed, drawn with
        {
            Voters = voters ?? drawn.Voters,
            OperationsPerSecond = rate ?? drawn.OperationsPerSecond,
        });
    }

    /// <summary>
    /// Creates a plan with the given settings, and generates its faults and operations from the seed.
    /// </summary>
    public static SimPlan Plan(ulong seed, SimSettings settings) =>
        new(seed, settings, FaultPlan.Draw(seed, settings), Workload.Draw(seed, settings));

    /// <summary>
    /// Runs a plan to its end, or until an invariant is violated. A run has five phases, in this order: safety,
    /// liveness, convergence, a restart of all nodes, and the checks of the operation history.
    /// </summary>
    /// <param name="trace">If not null, receives one line of text per event. Tracing does not affect the run.</param>
    public static SimResult Run(SimPlan plan, Action<string>? trace = null) =>
        new SimRun(plan, [], trace).Run();

    /// <summary>Runs a plan and writes a recording for playback (docs/layouts.md, Recordings).</summary>
    /// <param name="title">The recording's display title.</param>
    /// <exception cref="IOException">The recording cannot be written.</exception>
    public static SimResult Record(SimPlan plan, Stream recording, string title)
    {
        ArgumentNullException.ThrowIfNull(plan);
        var recorder = new RunRecorder(plan.Settings, recording, title);
        var result = new SimRun(plan, [recorder], trace: null).Run();
        recorder.End(result);
        return result;
    }

    /// <summary>
    /// Runs a plan, but stops without a verdict if nothing has been violated by <paramref name="end"/>.
    /// </summary>
    /// <param name="end">Virtual time in microseconds.</param>
    public static SimResult RunUntil(SimPlan plan, long end) => new SimRun(plan, [], trace: null, end).Run();

    /// <summary>Runs a plan with additional observers.</summary>
    internal static SimResult Run(SimPlan plan, IReadOnlyList<WorldObserver> observers, Action<string>? trace = null) =>
        new SimRun(plan, observers, trace).Run();
}

using Kvorum.Commands.Serve;
using Kvorum.Commands.Up;

namespace Kvorum.Harness.Verify;

/// <summary>The options of 'verify cluster'.</summary>
/// <param name="Rate">Key operations per second, over all clients.</param>
/// <param name="Interval">Fault-free time at the start of each round.</param>
/// <param name="OldProgram">The program to upgrade from and roll back to; null for none.</param>
/// <param name="Port">Where the search for free ports starts.</param>
internal sealed record VerifySettings(
    TimeSpan Duration, EngineKind Engine, int Seed, int Rate, TimeSpan Interval, IReadOnlyList<string> Faults,
    string? OldProgram, int Port, string Directory)
{
    /// <summary>The command that repeats the fault schedule.</summary>
    public string CommandLine => LocalNode.LineOf(
    [
        "kvorum", "verify", "cluster", "--minutes", $"{Duration.TotalMinutes}", "--engine", EngineChoice.NameOf(Engine),
        "--seed", $"{Seed}", "--rate", $"{Rate}", "--interval", $"{Interval.TotalSeconds}",
        "--faults", string.Join(',', Faults), .. OldProgram is null ? [] : new[] { "--upgrade-from", OldProgram },
    ]);
}

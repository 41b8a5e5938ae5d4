namespace Kvorum.Simulator;

/// <summary>
/// A simulation plan with a description. It reproduces either a known bug of another system, or a minimized failure
/// that the simulator found in Kvorum.
/// </summary>
/// <param name="Title">One line; empty when none was given.</param>
/// <param name="Finds">
/// The deliberately injected bugs that this plan detects. Without them, the plan runs with no violation.
/// </param>
/// <param name="Story">The comment lines of the file, without their '#'.</param>
public sealed record Scenario(string Title, IReadOnlyList<int> Finds, IReadOnlyList<string> Story, SimPlan Plan);

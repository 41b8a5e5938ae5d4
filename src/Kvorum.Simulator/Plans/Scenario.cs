namespace Kvorum.Simulator;

/// <summary>A plan with a description. It reproduces a bug of another system, or a shrunk failure of Kvorum.</summary>
/// <param name="Title">One line; empty when none was given.</param>
/// <param name="Finds">The seeded bugs that this plan detects. Production code runs it without a violation.</param>
/// <param name="Story">The comment lines of the file, without their '#'.</param>
public sealed record Scenario(string Title, IReadOnlyList<int> Finds, IReadOnlyList<string> Story, SimPlan Plan);

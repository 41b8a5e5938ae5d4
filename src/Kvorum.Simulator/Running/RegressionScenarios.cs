namespace Kvorum.Simulator;

/// <summary>
/// The built-in scenarios, which reproduce bugs of other systems. Production code passes each one. In a build with
/// -p:Mutants=true, the seeded bug that a scenario names makes it fail.
/// </summary>
public static class RegressionScenarios
{
    private const string Prefix = "scenario.";

    /// <summary>Names of all scenarios, sorted.</summary>
    public static IReadOnlyList<string> Names { get; } =
    [
        .. typeof(RegressionScenarios).Assembly.GetManifestResourceNames()
            .Where(name => name.StartsWith(Prefix, StringComparison.Ordinal))
            .Select(name => name[Prefix.Length..])
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>Loads a built-in scenario by name.</summary>
    /// <exception cref="ArgumentException">No scenario has that name.</exception>
    public static Scenario Load(string name)
    {
        using var stream = typeof(RegressionScenarios).Assembly.GetManifestResourceStream(Prefix + name)
            ?? throw new ArgumentException($"There is no scenario '{name}'.", nameof(name));
        using var reader = new StreamReader(stream);
        return ScenarioText.Parse(reader.ReadToEnd());
    }
}

using Kvorum.Commands;
using Kvorum.Server.Input;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>Lists the built-in scenarios, and loads scenarios by name or from files.</summary>
internal static class SimScenarios
{
    private const int FileBytesMax = 64 << 20;

    /// <summary>Prints the name and title of each built-in scenario.</summary>
    public static void Print()
    {
        var width = RegressionScenarios.Names.Max(name => name.Length);
        foreach (var name in RegressionScenarios.Names)
        {
            Console.WriteLine($"{name.PadRight(width)}  {RegressionScenarios.Load(name).Title}");
        }
    }

    /// <summary>
    /// Loads a plan from a scenario file, and activates any seeded bug that the file sets. If there is no such file,
    /// loads the built-in scenario of that name.
    /// </summary>
    public static SimPlan Read(string nameOrFile)
    {
        nameOrFile = PathArgument.Read("--scenario", nameOrFile);
        if (!File.Exists(nameOrFile))
        {
            return RegressionScenarios.Names.Contains(nameOrFile)
                ? RegressionScenarios.Load(nameOrFile).Plan
                : throw new UsageException(
                    $"--scenario: expected a file or a name from 'kvorum sim --list', found '{nameOrFile}'");
        }

        try
        {
            // A file saved in a legacy code page still parses to the same plan, because non-ASCII characters can occur
            // only in titles and comments.
            using var reader = new StreamReader(new MemoryStream(SavedText.ReadBytes(nameOrFile, FileBytesMax)));
            var plan = ScenarioText.Parse(reader.ReadToEnd().ReplaceLineEndings("\n")).Plan;
            MutantCatalog.SwitchOn(plan.Settings.Mutant);
            return plan;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"--scenario: expected a readable file, found '{nameOrFile}': {e.Message}");
        }
        catch (FormatException e)
        {
            throw new UsageException($"{nameOrFile}, {e.Message}");
        }
    }
}

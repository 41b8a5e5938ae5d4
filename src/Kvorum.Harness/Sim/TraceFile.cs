using System.Globalization;
using Kvorum.Commands;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>
/// The file to which 'sim --trace' writes one run: as a recording for the dashboard, or as plain text if the name ends
/// in ".txt".
/// </summary>
internal sealed class TraceFile(FileStream file, bool isText, string? scenario) : IDisposable
{
    /// <summary>Creates the trace file; returns null if no path is given.</summary>
    public static TraceFile? Open(string? path, long count, string? scenario)
    {
        if (path is null)
        {
            return null;
        }

        if (count != 1)
        {
            throw new UsageException("--trace: expected one seed (--seed N) or one scenario, found several");
        }

        path = PathArgument.Read("--trace", path);
        try
        {
            var isText = Path.GetExtension(path).Equals(".txt", StringComparison.OrdinalIgnoreCase);
            return new TraceFile(File.Create(path, bufferSize: 64 * 1024), isText, scenario);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"--trace: expected a writable file, found '{path}': {e.Message}");
        }
    }

    public SimResult Run(SimPlan plan)
    {
        if (isText)
        {
            using var text = new StreamWriter(file, leaveOpen: true);
            return Simulation.Run(plan, text.WriteLine);
        }

        var title = scenario is null
            ? string.Create(CultureInfo.InvariantCulture, $"seed {plan.Seed}, {plan.Settings.Voters} voters")
            : $"scenario {Path.GetFileNameWithoutExtension(scenario)}";
        return Simulation.Record(plan, file, title);
    }

    public void Dispose() => file.Dispose();
}

using System.Diagnostics;
using Kvorum.Commands;

namespace Kvorum.Harness.Bench;

/// <summary>
/// A reading of the cumulative CPU, GC and sync counters. A measurement is the difference between two readings.
/// </summary>
internal sealed record LoadSample
{
    public required long Timestamp { get; init; }

    /// <summary>Processor time of this process.</summary>
    public required TimeSpan Cpu { get; init; }

    /// <summary>The server processes' total CPU time; null without --pids.</summary>
    public required TimeSpan? ServerCpu { get; init; }

    public required TimeSpan CollectorPauses { get; init; }

    public required long AllocatedBytes { get; init; }

    public required int Collections { get; init; }

    /// <summary>The number and total duration of log syncs; null if the target does not report them.</summary>
    public required (long Count, TimeSpan Total)? Syncs { get; init; }

    /// <exception cref="CommandFailedException">One of <paramref name="servers"/> is not running.</exception>
    public static LoadSample Take(LoadTarget target, IReadOnlyList<int> servers)
    {
        using var process = Process.GetCurrentProcess();
        return new LoadSample
        {
            Timestamp = Stopwatch.GetTimestamp(),
            Cpu = process.TotalProcessorTime,
            ServerCpu = servers.Count == 0 ? null : servers.Aggregate(TimeSpan.Zero, (sum, pid) => sum + CpuOf(pid)),
            CollectorPauses = GC.GetTotalPauseDuration(),
            AllocatedBytes = GC.GetTotalAllocatedBytes(precise: false),
            Collections = GC.CollectionCount(0),
            Syncs = target.Syncs,
        };
    }

    private static TimeSpan CpuOf(int pid)
    {
        try
        {
            using var process = Process.GetProcessById(pid);
            return process.TotalProcessorTime;
        }
        catch (Exception e) when (e is ArgumentException or InvalidOperationException)
        {
            throw new CommandFailedException(ExitCode.Broken, $"--pids: process {pid} is not running.");
        }
    }
}

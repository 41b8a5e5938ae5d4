using System.Diagnostics;

namespace Kvorum.Harness.Bench;

/// <summary>The result of one benchmark measurement.</summary>
internal sealed record LoadReport
{
    public required LoadOperation Operation { get; init; }

    public required int Clients { get; init; }

    /// <summary>The latencies of the calls that succeeded during the measurement.</summary>
    public required LatencyHistogram Latencies { get; init; }

    /// <summary>Calls that failed, warm-up included, by kind.</summary>
    public required IReadOnlyDictionary<string, long> Failures { get; init; }

    public required LoadSample Before { get; init; }

    public required LoadSample After { get; init; }

    public required TimeSpan CollectorPauseMax { get; init; }

    public long Calls => Latencies.Count;

    public double Seconds => Stopwatch.GetElapsedTime(Before.Timestamp, After.Timestamp).TotalSeconds;

    public double CallsPerSecond => Calls / Seconds;

    /// <summary>This process's CPU time per call, including the callers and any in-process nodes.</summary>
    public double CpuMicrosecondsPerCall => (After.Cpu - Before.Cpu).TotalMicroseconds / Math.Max(Calls, 1);

    /// <summary>The server processes' total CPU time per call; null without --pids.</summary>
    public double? ServerCpuMicrosecondsPerCall =>
        (After.ServerCpu - Before.ServerCpu)?.TotalMicroseconds / Math.Max(Calls, 1);

    public TimeSpan CollectorPauseTotal => After.CollectorPauses - Before.CollectorPauses;

    public int Collections => After.Collections - Before.Collections;

    public double AllocatedBytesPerCall => (After.AllocatedBytes - Before.AllocatedBytes) / (double)Math.Max(Calls, 1);

    /// <summary>The number of log syncs on all nodes; null if the nodes are not in this process.</summary>
    public long? Syncs => After.Syncs?.Count - Before.Syncs?.Count;

    public TimeSpan? SyncTotal => After.Syncs?.Total - Before.Syncs?.Total;
}

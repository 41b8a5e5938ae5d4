using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Once a second, appends the node's metrics to its recording of events (docs/layouts.md, "metrics"). The values come
/// from the same counters as /metrics. Counters are written as running totals, from which readers compute rates.
/// </summary>
internal sealed class MetricsRecorder(ServerContext context, StatusSources sources)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private NodeMetrics? _metrics;
    private DurationCounts? _writes;
    private DurationCounts? _reads;
    private DurationCounts? _syncs;
    private TimeSpan _processor = Environment.CpuUsage.TotalTime;
    private long _at = context.Time.GetTimestamp();

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, context.Time);
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false))
        {
            sources.MeasureDisk();
            context.Recording.Add("metrics", Write);
        }
    }

    private void Write(Utf8JsonWriter json)
    {
        var status = context.Status;
        var metrics = context.Metrics;
        if (metrics != _metrics)
        {
            // The node was reopened, so its counters have restarted.
            _metrics = metrics;
            _writes = null;
            _reads = null;
            _syncs = null;
        }

        json.WriteNumber("writes"u8, Volatile.Read(ref metrics.ProposalsAccepted));
        json.WriteNumber("writes_failed"u8, Volatile.Read(ref metrics.ProposalsFailed));
        json.WriteNumber("reads"u8, Volatile.Read(ref metrics.ReadsConfirmed));
        json.WriteNumber("reads_failed"u8, Volatile.Read(ref metrics.ReadsFailed));
        json.WriteNumber("leader_changes"u8, Volatile.Read(ref metrics.LeaderChanges));
        json.WriteNumber("sent_bytes"u8, sources.BytesSent());
        _writes = WriteDurations(json, "write_ms"u8, metrics.Writes, _writes);
        _reads = WriteDurations(json, "read_ms"u8, metrics.Reads, _reads);
        _syncs = WriteDurations(json, "sync_ms"u8, metrics.Sync, _syncs);
        json.WriteNumber("keys"u8, status.KeyCount);
        json.WriteNumber("revision"u8, status.Revision);
        json.WriteNumber("store_bytes"u8, status.DataBytes);
        json.WriteNumber("log_bytes"u8, status.WalBytes);
        json.WriteNumber("memory_bytes"u8, Environment.WorkingSet);
        json.WriteNumber("cluster_version"u8, status.ClusterVersion);
        json.WriteNumber("supported_version"u8, status.SupportedVersion);
        json.WriteNumber("required_version"u8, status.RequiredVersion);
        json.WriteString("version"u8, ServerVersion.Text);
        json.WriteNumber("uptime_seconds"u8, context.Lifetime.UptimeSeconds);
        if (sources.DiskFreeBytes is { } free)
        {
            json.WriteNumber("disk_free_bytes"u8, free);
        }

        WriteProcessorShare(json);
    }

    /// <summary>
    /// Writes the percentiles of the durations since the previous sample, or nothing if there were none.
    /// </summary>
    private static DurationCounts WriteDurations(
        Utf8JsonWriter json, ReadOnlySpan<byte> name, DurationHistogram durations, DurationCounts? before)
    {
        var now = durations.Take();
        if (before is not null && now.QuantilesSince(before, 500, 900, 990) is [var p50, var p90, var p99])
        {
            json.WriteStartObject(name);
            json.WriteNumber("p50"u8, p50 / 1000m);
            json.WriteNumber("p90"u8, p90 / 1000m);
            json.WriteNumber("p99"u8, p99 / 1000m);
            json.WriteEndObject();
        }

        return now;
    }

    /// <summary>Writes the CPU usage since the previous sample, where 1 is one full core.</summary>
    private void WriteProcessorShare(Utf8JsonWriter json)
    {
        var processor = Environment.CpuUsage.TotalTime;
        var now = context.Time.GetTimestamp();
        var passed = context.Time.GetElapsedTime(_at, now);
        if (passed > TimeSpan.Zero)
        {
            json.WriteNumber("cpu"u8, Math.Round((processor - _processor) / passed, 3));
        }

        _processor = processor;
        _at = now;
    }
}

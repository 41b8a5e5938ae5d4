using System.Collections.Concurrent;
using System.Diagnostics;
using Kvorum.Commands.Up;
using Kvorum.Harness.Bench;

namespace Kvorum.Harness.Verify;

/// <summary>One round's fault, with the period from its injection until every node served requests again.</summary>
internal sealed record Round(string Fault, TimeSpan Start, TimeSpan? End = null, bool IsVerified = false);

/// <summary>The counters and measurements of a run.</summary>
internal sealed class RunStatistics
{
    private const double MiB = 1 << 20;

    /// <summary>A period without any acknowledged write is treated as an outage if it is longer than this.</summary>
    private static readonly TimeSpan OutageMin = TimeSpan.FromSeconds(10);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentDictionary<Coverage, long> _counts = [];
    private readonly Lock _lock = new();
    private LatencyHistogram _latencies = new();
    private int _failures;
    private TimeSpan _lastSample;
    private TimeSpan _lastWrite;
    private TimeSpan? _lastOutageEnd;

    public TimeSpan Elapsed => _clock.Elapsed;

    public List<Round> Rounds { get; } = [];

    public Plot Latency { get; } = new("Latency (ms)", isLogarithmic: true);

    public Plot Throughput { get; } = new("Operations per second");

    public Plot Memory { get; } = new("Resident memory (MiB)");

    public Plot Disk { get; } = new("Disk (MiB)");

    public Plot Files { get; } = new("Open files");

    public long this[Coverage item] => _counts.GetValueOrDefault(item);

    public void Count(Coverage item, long count = 1) => _counts.AddOrUpdate(item, count, (_, sum) => sum + count);

    public void Record(TimeSpan latency, bool isSuccess, bool isWrite)
    {
        lock (_lock)
        {
            if (!isSuccess)
            {
                _failures++;
                return;
            }

            _latencies.Record(latency);
            if (isWrite)
            {
                _lastOutageEnd = Elapsed - _lastWrite > OutageMin ? Elapsed : _lastOutageEnd;
                _lastWrite = Elapsed;
            }
        }
    }

    public bool HadOutageSince(TimeSpan time)
    {
        lock (_lock)
        {
            return _lastOutageEnd >= time || Elapsed - _lastWrite > OutageMin;
        }
    }

    public void Sample(IEnumerable<LocalNode> nodes)
    {
        var now = Elapsed;
        lock (_lock)
        {
            Throughput.Add("succeeded", now, _latencies.Count / (now - _lastSample).TotalSeconds);
            Throughput.Add("failed", now, _failures / (now - _lastSample).TotalSeconds);
            if (_latencies.Count > 0)
            {
                Latency.Add("median", now, _latencies.Quantile(0.5).TotalMilliseconds);
                Latency.Add("p99", now, _latencies.Quantile(0.99).TotalMilliseconds);
            }

            _latencies = new();
            _failures = 0;
            _lastSample = now;
        }

        foreach (var node in nodes.Where(node => node.IsRunning))
        {
            try
            {
                using var process = Process.GetProcessById(node.Pid);
                Memory.Add(node.Name, now, process.WorkingSet64 / MiB);
                Files.Add(node.Name, now, process.HandleCount);
                var files = new DirectoryInfo(node.DataDir).EnumerateFiles("*", SearchOption.AllDirectories);
                Disk.Add(node.Name, now, files.Sum(file => file.Length) / MiB);
            }
            catch (Exception e) when (
                e is IOException or ArgumentException or InvalidOperationException or UnauthorizedAccessException)
            {
                // The process or a file disappeared while it was measured.
            }
        }

        Memory.Add("verifier", now, Environment.WorkingSet / MiB);
    }
}

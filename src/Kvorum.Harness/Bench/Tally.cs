namespace Kvorum.Harness.Bench;

/// <summary>The latencies and failures of one caller or connection. Thread-safe.</summary>
internal sealed class Tally
{
    /// <summary>The maximum number of distinct failure messages. Further ones are counted together.</summary>
    private const int KindsMax = 20;

    private readonly LatencyHistogram _latencies = new();
    private readonly SortedDictionary<string, long> _failures = new(StringComparer.Ordinal);

    public LatencyHistogram Latencies => _latencies;

    public IReadOnlyDictionary<string, long> Failures => _failures;

    public void Record(TimeSpan latency)
    {
        lock (_latencies)
        {
            _latencies.Record(latency);
        }
    }

    public void RecordFailure(string kind, long count = 1)
    {
        lock (_latencies)
        {
            var known = _failures.Count < KindsMax || _failures.ContainsKey(kind) ? kind : "other failures";
            _failures[known] = _failures.GetValueOrDefault(known) + count;
        }
    }

    public void Add(Tally other)
    {
        lock (other._latencies)
        {
            _latencies.Add(other._latencies);
            foreach (var (kind, count) in other._failures)
            {
                RecordFailure(kind, count);
            }
        }
    }
}

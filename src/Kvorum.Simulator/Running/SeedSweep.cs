namespace Kvorum.Simulator;

/// <summary>The options for running a range of seeds.</summary>
/// <param name="First">The first of the consecutive seeds.</param>
/// <param name="Count">The maximum number of seeds to run; at least 1.</param>
/// <param name="Workers">The number of threads, from 1 to 64. Each runs one seed at a time.</param>
/// <param name="RunsPerSeed">How often each seed runs. All runs of a seed must give the same trace hash.</param>
/// <param name="FailuresMax">The number of failing seeds after which the sweep stops.</param>
public sealed record SweepOptions(ulong First, long Count, int Workers, int RunsPerSeed = 1, int FailuresMax = 1);

/// <summary>Runs many seeds on several threads and aggregates the results.</summary>
/// <remarks>A seed's result does not depend on the others, nor on the number of threads.</remarks>
public sealed class SeedSweep(SweepOptions options, Func<ulong, SimPlan> plan, Func<SimPlan, SimResult> run)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, long> _injected = [];
    private readonly Dictionary<string, long> _coverage = [];
    private readonly List<SimResult> _failures = [];
    private long _next;
    private volatile bool _isOver;
    private long _seeds;
    private long _runs;
    private long _operations;
    private long _events;
    private Int128 _simulated;
    private long _safeHalts;
    private ulong _hash;
    private Exception? _broken;

    /// <summary>The totals so far. Thread-safe.</summary>
    public SweepTotals Totals
    {
        get
        {
            lock (_lock)
            {
                return new SweepTotals(
                    _seeds, _runs, (double)_simulated / 1e6, _operations, _events, _safeHalts, _hash,
                    Sorted(_injected), Sorted(_coverage), [.. _failures]);
            }
        }
    }

    /// <summary>Called on a worker thread after each seed. Calls never overlap.</summary>
    public Action<ulong, SimResult>? OnSeed { get; init; }

    /// <summary>Stops the sweep once the running seeds have finished. Thread-safe.</summary>
    public void Stop() => _isOver = true;

    /// <summary>Runs until all seeds are done, the failure limit is reached or <see cref="Stop"/> is called.</summary>
    /// <exception cref="InvalidOperationException">
    /// A run threw an exception, which indicates a simulator bug.
    /// </exception>
    public SweepTotals Run()
    {
        var threads = new Thread[Math.Max(0, options.Workers - 1)];
        for (var i = 0; i < threads.Length; i++)
        {
            threads[i] = new Thread(Work) { IsBackground = true, Name = $"sim {i + 2}" };
            threads[i].Start();
        }

        Work();
        foreach (var thread in threads)
        {
            thread.Join();
        }

        return _broken is null ? Totals : throw new InvalidOperationException(_broken.Message, _broken);
    }

    private void Work()
    {
        while (!_isOver)
        {
            var index = Interlocked.Increment(ref _next) - 1;
            if (index >= options.Count)
            {
                return;
            }

            var seed = unchecked(options.First + (ulong)index);
            try
            {
                Add(seed, RunSeed(seed));
            }
#pragma warning disable CA1031 // An unhandled exception would end the process; Run rethrows it with the seed.
            catch (Exception e)
#pragma warning restore CA1031
            {
                _broken ??= new InvalidOperationException($"Seed {seed}: internal simulator error: {e.Message}", e);
                _isOver = true;
            }
        }
    }

    private SimResult RunSeed(ulong seed)
    {
        var result = run(plan(seed));
        for (var i = 1; i < options.RunsPerSeed && result.Violation is null; i++)
        {
            var again = run(plan(seed));
            if (again.TraceHash != result.TraceHash)
            {
                var told = $"the same seed gave trace hashes {result.TraceHash:x16} and {again.TraceHash:x16}.";
                return again with { Violation = new Violation("determinism", told, again.SimulatedTime) };
            }
        }

        return result;
    }

    private void Add(ulong seed, SimResult result)
    {
        lock (_lock)
        {
            _seeds++;
            _runs += options.RunsPerSeed;
            _simulated += (Int128)result.SimulatedTime * options.RunsPerSeed;
            _operations += result.History.Count;
            _events += result.Events;
            _safeHalts += result.IsSafeHalt ? 1 : 0;

            // Sum the hashes, so that the order in which seeds finish does not matter.
            _hash = unchecked(_hash + new KeyedRandom(seed).Bits(RandomStreamId.Phase, result.TraceHash, 0));
            Count(_injected, result.Injected);
            Count(_coverage, result.CoverageCounts);
            if (result.Violation is not null)
            {
                _failures.Add(result);
                _isOver |= _failures.Count >= options.FailuresMax;
            }

            OnSeed?.Invoke(seed, result);
        }
    }

    private static void Count(Dictionary<string, long> totals, IReadOnlyDictionary<string, long> counts)
    {
        foreach (var (name, count) in counts)
        {
            totals[name] = totals.GetValueOrDefault(name) + count;
        }
    }

    private static SortedDictionary<string, long> Sorted(Dictionary<string, long> counts) =>
        new(counts, StringComparer.Ordinal);
}

/// <summary>The aggregated results of a sweep.</summary>
/// <param name="SimulatedSeconds">Virtual time of all runs together.</param>
/// <param name="Events">The number of events, counting each seed once.</param>
/// <param name="SafeHalts">
/// The number of seeds in which the cluster correctly halted after losing more data than it tolerates.
/// </param>
/// <param name="Hash">An order-independent hash of all seeds' trace hashes.</param>
public sealed record SweepTotals(
    long Seeds,
    long Runs,
    double SimulatedSeconds,
    long Operations,
    long Events,
    long SafeHalts,
    ulong Hash,
    IReadOnlyDictionary<string, long> Injected,
    IReadOnlyDictionary<string, long> CoverageCounts,
    IReadOnlyList<SimResult> Failures);

namespace Kvorum.Simulator;

/// <summary>
/// Reduces a failing plan to as few faults, operations and non-default settings as possible, such that it still
/// violates the same invariant.
/// </summary>
/// <remarks>
/// Each simulated entity has its own stream of random numbers, so removing one item from the plan leaves the rest of a
/// run nearly unchanged. The reduced plan may reach the violation in a different way.
/// </remarks>
/// <param name="run">Runs a plan up to a moment of virtual time, on any thread.</param>
/// <param name="isOver">Checked between runs; true ends the search with the smallest plan so far.</param>
/// <param name="runsMax">The maximum number of runs.</param>
/// <param name="workers">The number of plans to run in parallel.</param>
public sealed class Shrinker(
    Func<SimPlan, long, SimResult> run, Func<bool> isOver, int runsMax = 20_000, int workers = 1)
{
    /// <summary>
    /// The number of faults or operations up to which a plan is considered small enough to read. For a larger plan, the
    /// shrinker also tries its more expensive strategies.
    /// </summary>
    public const int FaultsGoal = 10;

    /// <inheritdoc cref="FaultsGoal"/>
    public const int OperationsGoal = 20;

    /// <summary>No phase is made shorter than this, in microseconds.</summary>
    private const long PhaseMin = 1_000_000;

    /// <summary>
    /// The number of seeds to try when removing a large part of the plan. The removal shifts the timing, so a
    /// timing-dependent failure may then appear only with another seed.
    /// </summary>
    private const int SeedsPerCut = 4;

    /// <summary>The number of chunks that delta debugging starts with. Larger chunks have been tried already.</summary>
    private const int FirstChunks = 8;

    /// <summary>The random-subset search ends after this many rounds without progress.</summary>
    private const int IdleRoundsMax = 40;

    /// <summary>
    /// The first random-subset search ends after this many rounds without progress. It runs before delta debugging,
    /// which is slow on large plans.
    /// </summary>
    private const int RoughRoundsMax = 6;

    private static readonly string[] NoiseNames =
    [
        "drop-ppm", "duplicate-ppm", "late-copy-ppm", "reorder-ppm", "heavy-tail-ppm", "slow-sync-ppm",
        "apply-delay-mean-us", "clock-drift-ppm",
    ];

    /// <summary>Settings with which a few operations fill a log segment and trigger a snapshot.</summary>
    private static readonly (string Name, long Value)[] Tight =
    [
        ("snapshot-log-bytes", 1), ("trailing-entries", 0), ("wal-segment-bytes", 4096), ("snapshot-chunk-bytes", 64),
    ];

    private static readonly (string Name, long[] Values)[] Fewer =
    [
        ("voters", [1, 2, 3, 5]), ("learners", [0]), ("clients", [1, 2, 3]),
    ];

    private ShrinkSearch _search = null!; // Set by Shrink before anything else.
    private RandomSequence _rng = null!;

    /// <summary>Runs made so far.</summary>
    public int Runs => _search?.Runs ?? 0;

    private SimPlan Plan => _search.Plan;

    private bool IsReadable => Plan.Faults.Count <= FaultsGoal && Plan.Operations.Count <= OperationsGoal;

    /// <param name="failure">The result of a run that violated an invariant.</param>
    /// <returns>The smallest failing result found; <paramref name="failure"/> if nothing could be removed.</returns>
    public SimResult Shrink(SimResult failure)
    {
        ArgumentNullException.ThrowIfNull(failure);
        if (failure.Violation is null)
        {
            throw new ArgumentException("The run violated no invariant.", nameof(failure));
        }

        _search = new ShrinkSearch(run, isOver, runsMax, workers, failure);
        _rng = new RandomSequence(new KeyedRandom(failure.Plan.Seed), RandomStreamId.Site, 1);
        CutTheEnd();
        RemoveNoise();
        ShortenSafetyPhase();
        CutRoughly();
        int before;
        do
        {
            before = Size(Plan);
            CutTheEnd();
            Remove(FaultsOf, WithFaults);
            Thin();
            Tighten();
            Remove(OperationsOf, WithOperations);
            ResetSettings();
            ShortenSafetyPhase();
            TryRandomSubsets(IdleRoundsMax);
        }
        while (Size(Plan) < before && _search.MayRun);

        return _search.Best;
    }

    private static int Size(SimPlan plan) =>
        plan.Faults.Count + plan.Operations.Count + SettingsTable.Changed(plan.Settings).Count();

    private static IReadOnlyList<Fault> FaultsOf(SimPlan plan) => plan.Faults;

    private static SimPlan WithFaults(SimPlan plan, IReadOnlyList<Fault> faults) => plan with { Faults = faults };

    private static IReadOnlyList<PlannedOperation> OperationsOf(SimPlan plan) => plan.Operations;

    private static SimPlan WithOperations(SimPlan plan, IReadOnlyList<PlannedOperation> operations) =>
        plan with { Operations = operations };

    private static SimPlan With(SimPlan plan, string name, long value) =>
        plan with { Settings = SettingsTable.Find(name)!.With(plan.Settings, value) };

    private static SimPlan WithDefault(SimPlan plan, string name) =>
        plan with { Settings = SettingsTable.Reset(plan.Settings, SettingsTable.Find(name)!) };

    /// <summary>Removes the faults and operations that are planned for after the violation.</summary>
    private void CutTheEnd()
    {
        var end = _search.Best.Violation!.At;
        var cut = Plan with
        {
            Faults = [.. Plan.Faults.Where(fault => fault.At <= end)],
            Operations = [.. Plan.Operations.Where(operation => operation.At <= end)],
        };
        _search.Try(cut);
    }

    /// <summary>
    /// Disables background noise such as message loss, which makes runs faster and failures easier to reproduce.
    /// </summary>
    private void RemoveNoise()
    {
        if (!_search.Try(NoiseNames.Aggregate(Plan, WithDefault)))
        {
            foreach (var name in NoiseNames)
            {
                _search.Try(WithDefault(Plan, name));
            }
        }
    }

    /// <summary>
    /// Tries to remove large parts of the plan's operations and faults: first all of them, then each half, quarter and
    /// eighth. If the failure disappears, it also tries other seeds.
    /// </summary>
    private void CutRoughly()
    {
        for (var parts = 1; parts <= 8 && _search.MayRun; parts *= 2)
        {
            RemoveParts(OperationsOf, WithOperations, parts);
            RemoveParts(FaultsOf, WithFaults, parts);
            if (parts == 1)
            {
                Thin();
                Tighten();
                Thin();
            }
        }

        TryRandomSubsets(RoughRoundsMax);
    }

    /// <summary>
    /// Tries to keep only every 64th, 32nd, … 2nd operation, for failures that need continuous but light load.
    /// </summary>
    private void Thin()
    {
        for (var every = 64; every >= 2 && Plan.Operations.Count > OperationsGoal; every /= 2)
        {
            var rest = Plan.Operations.Where((_, index) => index % every == every - 1).ToArray();
            if (rest.Length > 1 && _search.First(SeedsOf(WithOperations(Plan, rest))) >= 0)
            {
                return;
            }
        }
    }

    private void RemoveParts<T>(
        Func<SimPlan, IReadOnlyList<T>> list, Func<SimPlan, IReadOnlyList<T>, SimPlan> with, int parts)
    {
        var chunk = (list(Plan).Count + parts - 1) / parts;
        for (var from = 0; chunk > 0 && from < list(Plan).Count && _search.MayRun;)
        {
            var smaller = with(Plan, Without(list(Plan), from, chunk));
            if (_search.First(SeedsOf(smaller)) < 0)
            {
                from += chunk;
            }
        }
    }

    /// <summary>
    /// Delta debugging (Zeller): removes chunks of decreasing size, from eighths down to single items.
    /// </summary>
    private void Remove<T>(Func<SimPlan, IReadOnlyList<T>> list, Func<SimPlan, IReadOnlyList<T>, SimPlan> with)
    {
        if (list(Plan).Count == 0 || _search.Try(with(Plan, [])))
        {
            return;
        }

        var chunk = Math.Max(1, list(Plan).Count / FirstChunks);
        while (_search.MayRun)
        {
            var isSmaller = RemoveChunks(list, with, chunk);
            if (chunk > 1)
            {
                chunk = (chunk + 1) / 2;
            }
            else if (!isSmaller)
            {
                return;
            }
        }
    }

    private bool RemoveChunks<T>(
        Func<SimPlan, IReadOnlyList<T>> list, Func<SimPlan, IReadOnlyList<T>, SimPlan> with, int chunk)
    {
        var isSmaller = false;
        for (var from = 0; from < list(Plan).Count && _search.MayRun;)
        {
            var candidates = new List<SimPlan>();
            for (var index = from; index < list(Plan).Count && candidates.Count < workers; index += chunk)
            {
                candidates.Add(with(Plan, Without(list(Plan), index, chunk)));
            }

            var taken = _search.First(candidates);
            isSmaller |= taken >= 0;

            // Skip the chunks that could not be removed. Do not skip past a removed chunk, because later items have
            // moved into its position.
            from += (taken < 0 ? candidates.Count : taken) * chunk;
        }

        return isSmaller;
    }

    private static IReadOnlyList<T> Without<T>(IReadOnlyList<T> all, int from, int count) =>
        [.. all.Take(from), .. all.Skip(from + count)];

    /// <summary>Returns the plan followed by copies with other seeds.</summary>
    private List<SimPlan> SeedsOf(SimPlan plan)
    {
        var plans = new List<SimPlan> { plan };
        while (plans.Count < SeedsPerCut)
        {
            plans.Add(plan with { Seed = _rng.Bits() >> 32 });
        }

        return plans;
    }

    /// <summary>
    /// Tries the plan with fewer nodes, fewer clients and smaller log size limits. With smaller limits, operations that
    /// serve only to fill the log can be removed.
    /// </summary>
    private void Tighten()
    {
        if (Plan.Operations.Count <= OperationsGoal)
        {
            return;
        }

        foreach (var (name, values) in Fewer)
        {
            var now = SettingsTable.Find(name)!.Get(Plan.Settings);
            foreach (var value in values.Where(value => value < now))
            {
                if (_search.Try(With(Plan, name, value)))
                {
                    break;
                }
            }
        }

        foreach (var (name, value) in Tight)
        {
            _search.Try(With(Plan, name, value));
        }
    }

    private void ResetSettings()
    {
        foreach (var setting in SettingsTable.Changed(Plan.Settings).ToArray())
        {
            if (setting.Name != SettingsTable.MutantName && _search.MayRun)
            {
                _search.Try(WithDefault(Plan, setting.Name));
            }
        }
    }

    /// <summary>
    /// Repeatedly halves the safety phase (the part of a run that injects faults), as long as the plan still fails.
    /// </summary>
    private void ShortenSafetyPhase()
    {
        var setting = SettingsTable.SafetyPhase;
        while (_search.MayRun)
        {
            var length = setting.Get(Plan.Settings);
            if (length <= PhaseMin || !_search.Try(With(Plan, setting.Name, length / 2)))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Tries random subsets with new seeds until the plan is small enough. This helps with timing-dependent failures,
    /// which disappear when any single item is removed.
    /// </summary>
    private void TryRandomSubsets(int idleRoundsMax)
    {
        for (var idle = 0; idle < idleRoundsMax && !IsReadable && _search.MayRun; idle++)
        {
            var candidates = new List<SimPlan>();
            for (var i = 0; i < 2 * SeedsPerCut; i++)
            {
                candidates.Add(SomeOf(Plan) with { Seed = _rng.Bits() >> 32 });
            }

            if (_search.First(candidates) >= 0)
            {
                idle = 0;
                CutTheEnd();
            }
        }
    }

    private SimPlan SomeOf(SimPlan plan)
    {
        var keeps = _rng.Pick([500_000, 700_000, 850_000, 950_000]);
        return plan with
        {
            Faults = plan.Faults.Count > FaultsGoal ? Some(plan.Faults, keeps) : plan.Faults,
            Operations = plan.Operations.Count > OperationsGoal ? Some(plan.Operations, keeps) : plan.Operations,
        };
    }

    private T[] Some<T>(IReadOnlyList<T> all, int keepsPerMillion) =>
        [.. all.Where(_ => _rng.Hits(keepsPerMillion))];
}

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>used-store [keys] [rounds] [stores]</c>: the cost of each step of a <see cref="StoreLife"/>, by turns on etcd and
/// both engines. Exits with 1 if a step failed on Kvorum, or its bystander lost a lease.
/// </summary>
internal static class UsedStoreScenario
{
    private const int KeysUnit = 500;
    private const int SmallKeys = StoreLife.SinglePutsMax;
    private const int LargeKeys = 500_000;

    /// <summary>In milliseconds.</summary>
    private const int ShownPauseMin = 250;

    /// <summary>The steps of the summary. A loss is shown at the size where RocksDB is further behind etcd.</summary>
    private static readonly Dictionary<string, (int Keys, string Row)> Headlines = new()
    {
        [StoreLife.Replay] = (SmallKeys, $"replaying {SmallKeys:N0} events, 100 per revision"),
        [StoreLife.SinglePutsReplay] = (SmallKeys, $"replaying {SmallKeys:N0} single puts"),
        [StoreLife.Revocation] = (LargeKeys, $"revoking a lease with {LargeKeys / 5:N0} keys"),
    };

    public static string[] Stores { get; } = [Programs.Etcd, "memory", "rocksdb"];

    public static (string Program, string Flags) CommandOf(string store) =>
        store == Programs.Etcd ? (store, "") : (Programs.Published, $"--engine {store}");

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (keys, rounds, stores) = (arguments.Count(0, 50_000), arguments.Count(1, 1), arguments.Names(2, Stores));
        if (keys % KeysUnit != 0)
        {
            throw new UsageException($"Expected a multiple of {KeysUnit} keys.");
        }

        var costs = await LiveAsync(keys, rounds, stores);
        string[] compared = stores.Contains(Programs.Etcd) ? [.. stores.Except([Programs.Etcd])] : [];
        string[] columns =
        [
            .. stores.Select(store => $"CPU, ms: {store}"), .. compared.Select(store => $"{store} to etcd"),
            $"Time, ms: {string.Join("; ", stores)}", "Pause, ms", "Resident, MiB",
        ];
        Console.WriteLine($"| {keys:N0} keys | {string.Join(" | ", columns)} |");
        Console.WriteLine($"|---|{string.Concat(columns.Select(_ => "--:|"))}");
        foreach (var step in costs.GroupBy(run => run.Cost.Step))
        {
            var cells = Cells(step.ToLookup(run => run.Store, run => run.Cost), stores, compared);
            Console.WriteLine($"| {step.Key} | {string.Join(" | ", cells)} |");
        }

        return costs.Exists(HasKvorumFailed) ? 1 : 0;
    }

    /// <returns>The summary's table; and one of the other steps, followed by the pauses of the larger store.</returns>
    public static async Task<(string Headlines, string Others)> MeasureAsync(int rounds)
    {
        ComparisonTable headlines = new(), table = new(), pauses = new();
        foreach (var keys in (int[])[SmallKeys, LargeKeys])
        {
            var (costs, size) = (await LiveAsync(keys, rounds, Stores), $"{keys:N0} keys");
            if (costs.Find(run => run.Cost.Failure is not null || HasKvorumFailed(run)) is ({ } store, var failed))
            {
                throw new IOException($"{store}, {size}: {failed}");
            }

            foreach (var run in costs)
            {
                if (!Headlines.TryGetValue(run.Cost.Step, out var headline))
                {
                    table.Add($"`{run.Cost.Step}`", size, run.Store, run.Cost.Cpu);
                }
                else if (headline.Keys == keys)
                {
                    headlines.Add($"{headline.Row}: CPU, ms", "", run.Store, run.Cost.Cpu);
                }
            }

            foreach (var life in costs.Chunk(costs.Count / rounds / Stores.Length))
            {
                table.Add("most memory after a step, MiB", size, life[0].Store, life.Max(run => run.Cost.Mebibytes));
            }

            var pausing = costs.GroupBy(run => run.Cost.Step).Where(step => keys == LargeKeys && step
                .GroupBy(run => run.Store, run => run.Cost.Pause).Any(own => own.Median() >= ShownPauseMin));
            foreach (var run in pausing.SelectMany(step => step))
            {
                pauses.Add($"pause in `{run.Cost.Step}`, ms", size, run.Store, run.Cost.Pause);
            }
        }

        return ($"{headlines}", $"{table}\n\n{pauses}");
    }

    private static bool HasKvorumFailed((string Store, StepCost Cost) run) =>
        run.Store != Programs.Etcd && (run.Cost.IsLost || run.Cost.Failure is not null);

    private static async Task<List<(string Store, StepCost Cost)>> LiveAsync(int keys, int rounds, string[] stores)
    {
        List<(string Store, StepCost Cost)> costs = [];
        foreach (var store in Enumerable.Range(0, rounds).SelectMany(round => Turns.Order(stores, round)))
        {
            var (program, flags) = CommandOf(store);
            using var workspace = new Workspace("used-store");
            using var life = new StoreLife(workspace.CreateNodes(program, 1)[0], flags, keys, cost =>
            {
                costs.Add((store, cost));
                Console.Error.WriteLine($"{store}: {cost}");
            });
            await life.RunAsync();
        }

        return costs;
    }

    /// <summary>Medians of the rounds, but the longest pause.</summary>
    private static string[] Cells(ILookup<string, StepCost> runs, string[] stores, string[] compared)
    {
        return
        [
            .. stores.Select(store => $"{Cpu(store):N0}"
                + (runs[store].Any(cost => cost.Failure is not null) ? ", **failed**" : "")
                + (runs[store].Any(cost => cost.IsLost) ? ", **lease lost**" : "")),
            .. compared.Select(store => Cpu(Programs.Etcd) > 0 ? $"{Cpu(store) / Cpu(Programs.Etcd):N2}" : ""),
            Each(store => runs[store].Select(cost => cost.Time).Median()),
            Each(store => runs[store].Max(cost => cost.Pause)),
            Each(store => runs[store].Select(cost => cost.Mebibytes).Median()),
        ];

        double Cpu(string store) => runs[store].Select(cost => cost.Cpu).Median();

        string Each(Func<string, double> figure) => string.Join("; ", stores.Select(store => $"{figure(store):N0}"));
    }
}

/// <summary>Times are in milliseconds.</summary>
/// <param name="IsLost">The bystander lost its lease.</param>
internal sealed record StepCost(
    string Step, double Time, double Cpu, double Pause, double Mebibytes, bool IsLost = false, string? Failure = null)
{
    public override string ToString() => $"{Step}: {Time:N0} ms, {Cpu:N0} ms of CPU, pause {Pause:N0} ms"
        + (IsLost ? ", lease lost" : "") + (Failure is null ? "" : $", failed: {Failure}");
}

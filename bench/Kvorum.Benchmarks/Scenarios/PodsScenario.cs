using Kvorum.Server.Tests.Security;

namespace Kvorum.Benchmarks;

/// <param name="Values">"large" or "small".</param>
/// <param name="Sizes">Numbers of keys.</param>
internal sealed record PodLoad(string Values, int[] Sizes, bool IsCluster = false);

/// <summary>
/// <c>one-node|three-nodes [large|small] [keys] [rounds] [stores]</c>: the servers' CPU time for fills, reads and lists
/// of Kubernetes-like keys. The store <c>rocksdb=PROGRAM</c> is another build.
/// </summary>
/// <remarks>Each round has new nodes. The stores take turns at each read, and at each slice of the fill.</remarks>
internal static class PodsScenario
{
    private const int Slices = 5;

    public static async Task<int> RunAsync(Arguments arguments, bool isCluster)
    {
        var values = arguments.OneOf(0, "large", "small");
        var keys = arguments.Count(1, (values == "large" ? 60_000 : 1_000_000) / (isCluster ? 10 : 1));
        var names = arguments.Text(3, string.Join(',', UsedStoreScenario.Stores)).Split(',');
        _ = new Arguments([string.Join(',', names.Select(name => name.Split('=')[0]))])
            .Names(0, UsedStoreScenario.Stores);
        Console.WriteLine(await MeasureAsync(names, arguments.Count(2, 1), new PodLoad(values, [keys], isCluster)));
        return 0;
    }

    public static async Task<string> MeasureAsync(string[] names, int rounds, PodLoad load)
    {
        var table = new ComparisonTable();
        foreach (var (round, keys) in load.Sizes.SelectMany(keys => Enumerable.Repeat(keys, rounds).Index()))
        {
            using var workspace = new Workspace("pods");
            using var authority = load.IsCluster ? new TestCertificates() : null;
            var stores = Array.ConvertAll(
                Turns.Order(names, round),
                name => new PodStore(workspace, name, authority, keys, load.Values == "large" ? 15_000 : 300));
            try
            {
                await CompareAsync(stores, (row, store, value) => table.Add(row, $"{keys:N0} keys", store.Name, value));
            }
            finally
            {
                Array.ForEach(stores, store => store.Dispose());
            }
        }

        return table.ToString();
    }

    private static async Task CompareAsync(PodStore[] stores, Action<string, PodStore, double> report)
    {
        await ByTurnsAsync(null, store => store.StartAsync());
        var fills = stores.ToDictionary(store => store, _ => 0.0);
        for (var slice = 0; slice < Slices; slice++)
        {
            foreach (var store in Turns.Order(stores, slice))
            {
                fills[store] += await store.FillAsync(slice, Slices);
            }
        }

        Report("fill: CPU per key, µs", store => fills[store]);
        Report("peak memory in the fill, MiB", store => store.MemoryMebibytes("VmHWM"));
        await ByTurnsAsync("time to restart, ms", store => store.RestartAsync());
        Report("peak memory in the restart, MiB", store => store.MemoryMebibytes("VmHWM"));
        await ByTurnsAsync(null, store => store.ReadAtRandomAsync()); // Warms up the caches.
        await ByTurnsAsync("random read: CPU, µs", store => store.ReadAtRandomAsync());
        await ByTurnsAsync("first page: CPU, µs", store => store.ReadFirstPagesAsync());
        await ByTurnsAsync("whole list: CPU per key, µs", store => store.ListAsync());
        Report("memory at the end, MiB", store => store.MemoryMebibytes("VmRSS"));
        Report("its anonymous part, MiB", store => store.MemoryMebibytes("RssAnon"));
        Report("disk space, MiB", store => store.DiskMebibytes);

        void Report(string row, Func<PodStore, double> read) =>
            Array.ForEach(stores, store => report(row, store, read(store)));

        async Task ByTurnsAsync(string? row, Func<PodStore, Task<double>> measure)
        {
            foreach (var store in stores)
            {
                var value = await measure(store);
                if (row is not null)
                {
                    report(row, store, value);
                }
            }
        }
    }
}

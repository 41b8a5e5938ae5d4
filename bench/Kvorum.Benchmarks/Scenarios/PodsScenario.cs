using Kvorum.Server.Tests.Security;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>one-node|three-nodes [percent] [rocksdb,memory,etcd] [small,large] [page]</c>: the servers' CPU time for fills,
/// reads and lists of Kubernetes-like keys. <c>rocksdb=PROGRAM</c> measures another build.
/// </summary>
/// <remarks>The stores take turns. A fill is the sum of its slices, and a read the median of its rounds.</remarks>
internal static class PodsScenario
{
    private const int Rounds = 5;

    private static readonly string[] Stores = ["rocksdb", "memory", Programs.Etcd];

    public static async Task<int> RunAsync(Arguments arguments, bool isCluster)
    {
        var (percent, names) = (arguments.Count(0, 100), arguments.Text(1, string.Join(',', Stores)).Split(','));
        _ = new Arguments([string.Join(',', names.Select(name => name.Split('=')[0]))]).Names(0, Stores);
        var page = new ResultsPage(arguments.Text(3, ResultsPage.DefaultPath));
        var rows = new List<string>();
        foreach (var size in arguments.Names(2, ["small", "large"]))
        {
            var (keys, valueBytes) = size == "small" ? (20_000 * percent, 300) : (600 * percent, 15_000);
            keys /= isCluster ? 10 : 1;
            Add($"**{keys:N0} values of {valueBytes:N0} bytes**", names.Select(_ => ""));
            using var workspace = new Workspace("pods");
            using var authority = isCluster ? new TestCertificates() : null;
            var stores = Array.ConvertAll(names, name => new PodStore(workspace, name, authority, keys, valueBytes));
            try
            {
                await CompareAsync(stores, (name, figures) => Add(
                    name, figures.Select(figure => figure < 10 ? $"{figure:N1}" : $"{figure:N0}")));
            }
            finally
            {
                Array.ForEach(stores, store => store.Dispose());
            }
        }

        var titles = names.Select(name => name switch { "rocksdb" => "RocksDB", "memory" => "Memory", _ => name });
        var head = $"| | {string.Join(" | ", titles)} |\n|---|{string.Concat(names.Select(_ => "--:|"))}\n";
        var marker = isCluster ? "three-nodes" : percent == 100 ? "one-node" : "one-node-scaled";
        page.Replace(marker, head + string.Join('\n', rows));
        return 0;

        void Add(string name, IEnumerable<string> cells)
        {
            rows.Add($"| {name} | {string.Join(" | ", cells)} |");
            Console.WriteLine(rows[^1]);
        }
    }

    private static async Task CompareAsync(PodStore[] stores, Action<string, IEnumerable<double>> report)
    {
        await ByTurnsAsync(stores, 1, (store, _) => store.StartAsync());
        var fills = await ByTurnsAsync(stores, Rounds, (store, round) => store.FillAsync(round, Rounds));
        report("fill", fills.Select(slices => slices.Sum()));
        report("peak memory during the fill (MiB)", stores.Select(store => store.MemoryMebibytes("VmHWM")));
        await ByTurnsAsync(stores, 1, (store, _) => store.RestartAsync());
        report("peak memory after a restart (MiB)", stores.Select(store => store.MemoryMebibytes("VmHWM")));
        await ReadAsync("random read", store => store.ReadAtRandomAsync());
        await ReadAsync("first page", store => store.ReadFirstPagesAsync());
        await ReadAsync("whole list", store => store.ListAsync());
        report("resident memory at the end (MiB)", stores.Select(store => store.MemoryMebibytes("VmRSS")));
        report("disk space (MiB)", stores.Select(store => store.DiskMebibytes));

        async Task ReadAsync(string name, Func<PodStore, Task<double>> measure) => report(
            name, (await ByTurnsAsync(stores, Rounds, (store, _) => measure(store))).Select(side => side.Median()));
    }

    private static async Task<List<double>[]> ByTurnsAsync(
        PodStore[] stores, int rounds, Func<PodStore, int, Task<double>> measure)
    {
        var figures = Array.ConvertAll(stores, _ => new List<double>());
        for (var turn = 0; turn < rounds * stores.Length; turn++)
        {
            var side = (turn + (turn / stores.Length)) % stores.Length;
            figures[side].Add(await measure(stores[side], turn / stores.Length));
        }

        return figures;
    }
}

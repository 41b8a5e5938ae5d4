using Google.Protobuf;
using Kvorum.TestSupport;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>one-node [percent] [rocksdb,memory,etcd] [small,large] [page]</c>: the server's CPU time for fills, reads and
/// lists of Kubernetes-like keys, on both engines and on etcd.
/// </summary>
/// <remarks>The stores take turns, and a read's figure is the median of its rounds.</remarks>
internal sealed class OneNodeScenario(StoreNode node, string flags, int keys, int valueBytes) : IDisposable
{
    private const string Prefix = "/registry/pods/";
    private const int Namespaces = 997, Rounds = 3, Pages = 100, PageKeys = 20, TransactionBytes = 200_000;

    /// <summary>Values are slices of these, too far apart to compress against each other.</summary>
    private static readonly byte[] Text = [.. Enumerable.Range(0, 4_000).SelectMany(number => Pods.Value(number, 0))];

    private readonly TenantCaller _caller = new(node.Url, token: "");

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (percent, names) = (arguments.Count(0, 100), arguments.Names(1, ["rocksdb", "memory", Programs.Etcd]));
        var page = new ResultsPage(arguments.Text(3, ResultsPage.DefaultPath));
        var rows = new List<string>();
        foreach (var size in arguments.Names(2, ["small", "large"]))
        {
            var (keys, valueBytes) = size == "small" ? (20_000 * percent, 300) : (600 * percent, 15_000);
            Add($"**{keys:N0} values of {valueBytes:N0} bytes**", names.Select(_ => ""));
            await CompareAsync(names, keys, valueBytes, (name, figures) => Add(
                name, figures.Select(figure => figure < 10 ? $"{figure:N1}" : $"{figure:N0}")));
        }

        var titles = names.Select(name => name switch { "rocksdb" => "RocksDB", "memory" => "Memory", _ => name });
        var head = $"| | {string.Join(" | ", titles)} |\n|---|{string.Concat(names.Select(_ => "--:|"))}\n";
        page.Replace(percent == 100 ? "one-node" : "one-node-scaled", head + string.Join('\n', rows));
        return 0;

        void Add(string name, IEnumerable<string> cells)
        {
            rows.Add($"| {name} | {string.Join(" | ", cells)} |");
            Console.WriteLine(rows[^1]);
        }
    }

    public void Dispose() => _caller.Dispose();

    private static async Task CompareAsync(string[] names, int keys, int valueBytes, Action<string, double[]> report)
    {
        using var workspace = new Workspace("one-node");
        var stores = Array.ConvertAll(names, name => new OneNodeScenario(
            workspace.CreateNodes(name == Programs.Etcd ? name : Programs.Published, 1)[0],
            $"--quota-backend-bytes 8000000000 {(name == Programs.Etcd ? "" : $"--engine {name}")}", keys, valueBytes));
        try
        {
            await ByTurnsAsync("fill", 1, store => store.FillAsync());
            await ByTurnsAsync("random read", Rounds, store => store.CallAsync(100, 30_000, store.ReadAsync));
            await ByTurnsAsync("first page", Rounds, store => store.CallAsync(20, 2_000, store.ReadFirstPageAsync));
            await ByTurnsAsync("whole list", Rounds, store => store.MeasureAsync(keys, store.ListAsync));
            report("resident memory at the end (MiB)", [.. stores.Select(store => store.Memory)]);
            report("disk space (MiB)", [.. stores.Select(store => store.Disk)]);
        }
        finally
        {
            Array.ForEach(stores, store => store.Dispose());
        }

        async Task ByTurnsAsync(string name, int rounds, Func<OneNodeScenario, Task<double>> measure)
        {
            var figures = Array.ConvertAll(stores, _ => new List<double>());
            for (var turn = 0; turn < rounds * stores.Length; turn++)
            {
                var side = (turn + (turn / stores.Length)) % stores.Length;
                figures[side].Add(await measure(stores[side]));
            }

            report(name, Array.ConvertAll(figures, side => side.Median()));
        }
    }

    private double Memory => node.MemoryMebibytes("VmRSS");

    private double Disk => node.DiskBytes / (double)(1 << 20);

    private static string Namespace(int number) => $"{Prefix}ns-{number % Namespaces:D3}/";

    private static string Key(int number) => $"{Namespace(number)}pod-{number:D8}";

    private void Start()
    {
        node.Start($"{flags} {StoreNode.InitialCluster(node)}");
        node.WaitUntilHealthy();
    }

    /// <summary>Includes the merges and snapshots that follow. Leaves the node restarted and idle.</summary>
    private async Task<double> FillAsync()
    {
        const long Prime = 1_000_003; // Scatters the keys.
        Start();
        var batches = Enumerable.Range(0, keys).Select(number => (int)(number * Prime % keys))
            .Chunk(Math.Min(128, TransactionBytes / valueBytes));
        var micros = await MeasureAsync(keys, async () =>
        {
            await Parallel.ForEachAsync(
                batches, new ParallelOptions { MaxDegreeOfParallelism = 8 },
                async (batch, _) => await _caller.CallAsync(
                    "KV/Txn", new V3.TxnRequest { Success = { batch.Select(PutOf) } }));
            await IdleAsync();
        });
        node.Stop();
        Start();
        await IdleAsync();
        return micros;
    }

    private V3.RequestOp PutOf(int number) => new()
    {
        RequestPut = new()
        {
            Key = TenantCaller.Bytes(Key(number)),
            Value = UnsafeByteOperations.UnsafeWrap(
                Text.AsMemory(new Random(number).Next(Text.Length - valueBytes), valueBytes)),
        },
    };

    /// <summary>Waits for a second in which the node uses less than 5% of a core.</summary>
    private async Task IdleAsync()
    {
        for (var before = TimeSpan.MinValue / 2; node.Process.CpuTime() - before > TimeSpan.FromMilliseconds(50);)
        {
            before = node.Process.CpuTime();
            await Task.Delay(TimeSpan.FromSeconds(1));
        }
    }

    private async Task ReadAsync() =>
        Expect(valueBytes, (await _caller.GetAsync(Key(Random.Shared.Next(keys)))).Kvs.Single().Value.Length);

    private async Task ReadFirstPageAsync()
    {
        var number = Random.Shared.Next(Namespaces);
        var prefix = Namespace(number);
        var page = await RangeAsync(TenantCaller.Bytes(prefix), prefix, PageKeys);
        Expect((keys - number + Namespaces - 1) / Namespaces, page.Count);
    }

    private async Task ListAsync()
    {
        var start = TenantCaller.Bytes(Prefix);
        for (long left = keys; left > 0;)
        {
            var page = await RangeAsync(start, Prefix, keys / Pages);
            Expect(left, page.Count);
            left -= page.Kvs.Count;
            start = ByteString.CopyFrom([.. page.Kvs[^1].Key, 0]);
        }
    }

    private async Task<V3.RangeResponse> RangeAsync(ByteString start, string prefix, int limit) =>
        V3.RangeResponse.Parser.ParseFrom(await _caller.CallAsync(
            "KV/Range", new V3.RangeRequest { Key = start, RangeEnd = TenantCaller.EndOf(prefix), Limit = limit }));

    private Task<double> CallAsync(int callers, int calls, Func<Task> call) => MeasureAsync(
        calls,
        () => Parallel.ForAsync(
            0, calls, new ParallelOptions { MaxDegreeOfParallelism = callers }, async (_, _) => await call()));

    /// <returns>Microseconds of the node's CPU time for each.</returns>
    private async Task<double> MeasureAsync(int count, Func<Task> work)
    {
        var before = node.Process.CpuTime();
        await work();
        return (node.Process.CpuTime() - before).TotalMicroseconds / count;
    }

    private static void Expect(long expected, long found)
    {
        if (expected != found)
        {
            throw new IOException($"Expected {expected}, found {found}.");
        }
    }
}

using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kvorum.Client;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>transfer [large|small] [keys] [rounds] [stores]</c>: the time, CPU time and memory that it takes to send a store
/// to an empty learner, by turns on each store.
/// </summary>
/// <remarks>Large values are <see cref="Pods"/> of 15 kB. Small ones are those of <c>engines</c>.</remarks>
internal static class TransferScenario
{
    private const long QuotaBytes = 64L << 30;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var values = arguments.OneOf(0, "large", "small");
        var keys = arguments.Count(1, values == "large" ? 20_000 : 2_000_000);
        var names = arguments.Text(3, "etcd,rocksdb").Split(',');
        Console.WriteLine(await MeasureAsync(names, arguments.Count(2, 3), values, keys));
        return 0;
    }

    public static async Task<string> MeasureAsync(string[] names, int rounds, string values, params int[] sizes)
    {
        var table = new ComparisonTable();
        foreach (var keys in sizes)
        {
            using var workspace = new Workspace("transfer");
            var stores = Array.ConvertAll(names, name => new Pair(workspace, name));
            foreach (var store in stores)
            {
                await store.FillAsync(values == "large", keys);
            }

            foreach (var store in Enumerable.Range(0, rounds).SelectMany(round => Turns.Order(stores, round)))
            {
                var (cost, size) = (store.Measure(), $"{keys:N0} {values} values");
                table.Add("time, s", size, store.Name, cost.Time);
                table.Add("CPU of both nodes, s", size, store.Name, cost.Sender + cost.Receiver);
                table.Add("CPU of the sender, s", size, store.Name, cost.Sender);
                table.Add("peak memory of the sender, MiB", size, store.Name, cost.SenderPeak);
                table.Add("peak memory of the learner, MiB", size, store.Name, cost.ReceiverPeak);
            }
        }

        return table.ToString();
    }

    private sealed record Cost(double Time, double Sender, double Receiver, double SenderPeak, double ReceiverPeak);

    private sealed class Pair(Workspace workspace, string name)
    {
        private readonly StoreNode[] _nodes =
            workspace.CreateNodes(name == Programs.Etcd ? Programs.Etcd : Programs.Published, 2);

        private Stopwatch? _sinceLast;

        public string Name => name;

        /// <summary>etcd would otherwise keep the log of 20,000 writes, and send that.</summary>
        private string Flags => $"--quota-backend-bytes {QuotaBytes} "
            + (name == Programs.Etcd ? "--snapshot-count 10000" : $"--engine {name}");

        private StoreNode Sender => _nodes[0];

        private StoreNode Receiver => _nodes[1];

        public async Task FillAsync(bool isLarge, int keys)
        {
            Sender.Start($"{Flags} {StoreNode.InitialCluster(Sender)}");
            Sender.WaitUntilHealthy();
            if (isLarge)
            {
                using var client = new KvorumClient(
                    new KvorumClientOptions { Endpoints = [new(Sender.Url)], Timeout = TimeSpan.FromMinutes(1) });
                await Parallel.ForAsync(
                    0, keys, new ParallelOptions { MaxDegreeOfParallelism = 32 },
                    async (key, cancel) => await client.PutAsync(Pods.Key(key), Pods.Value(key, 0), cancel));
            }
            else
            {
                Sender.Bench($"--op fill --clients 1000 --keys {keys}");
            }

            WaitUntilIdle(Sender);
        }

        public Cost Measure()
        {
            // A leader keeps a snapshot for 30 s after its transfer, and must not send that one again.
            Thread.Sleep(_sinceLast is null ? 0 : (int)Math.Max(0, 35_000 - _sinceLast.ElapsedMilliseconds));
            WaitUntilIdle(Sender);
            File.WriteAllText($"/proc/{Sender.Process.Id}/clear_refs", "5"); // Resets the peak of its memory.
            var added = Control($"member add {Receiver.Name} --learner --peer-urls={Receiver.PeerUrl}");
            var (target, before, clock) = (AppliedIndex(Sender), Sender.Process.CpuTime(), Stopwatch.StartNew());
            Receiver.Start($"{Flags} {StoreNode.InitialCluster(_nodes)} --initial-cluster-state existing");
            Http.Poll(() => AppliedIndex(Receiver) >= target ? "done" : null, intervalMilliseconds: 50, minutesMax: 60);
            var time = clock.Elapsed.TotalSeconds;
            WaitUntilIdle(Receiver); // Work that was put off counts too.
            var cost = new Cost(
                time, (Sender.Process.CpuTime() - before).TotalSeconds, Receiver.Process.CpuTime().TotalSeconds,
                Sender.MemoryMebibytes("VmHWM"), Receiver.MemoryMebibytes("VmHWM"));
            var hasInstalled = Regex.IsMatch(
                Http.Get($"{Receiver.Url}/metrics"),
                @"\n(kvorum_snapshots_installed_total|etcd_network_snapshot_receive_success\S*) [1-9]");
            Receiver.Kill();
            Control($"member remove {Regex.Match(added, @"Member\s+([0-9a-f]+) added").Groups[1].Value}");
            Directory.Delete(Receiver.DataPath, recursive: true);
            _sinceLast = Stopwatch.StartNew();
            return hasInstalled ? cost : throw new UsageException($"{name} sent its log. Use more keys.");
        }

        private static long AppliedIndex(StoreNode node) => long.Parse(
            (string?)JsonNode.Parse(Http.Post($"{node.Url}/v3/maintenance/status", "{}"))?["raftAppliedIndex"] ?? "0",
            null);

        /// <summary>Until it uses less than a tenth of a core.</summary>
        private static void WaitUntilIdle(StoreNode node)
        {
            TimeSpan before;
            do
            {
                before = node.Process.CpuTime();
                Thread.Sleep(500);
            }
            while (node.Process.CpuTime() - before > TimeSpan.FromMilliseconds(50));
        }

        private string Control(string arguments) => Programs.Run("etcdctl", $"--endpoints={Sender.Url} {arguments}");
    }
}

using System.Diagnostics;
using Google.Protobuf;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>The memory and disk space of one node whose ten keys get new random values of 100 kB.</summary>
internal static class HistorySpaceScenario
{
    private const int ValueBytes = 100_000;
    private const int Keys = 10;

    private static readonly string[] Engines = ["memory", "rocksdb"];

    /// <summary><c>history-limit [MB] [MB per second, or 0] [engines]</c>: peaks under a limit; a restart.</summary>
    public static async Task<int> RunLimitAsync(Arguments arguments)
    {
        var (megabytes, rate) = (arguments.Count(0, 4_000), arguments.Count(1, 10, min: 0));
        Console.WriteLine("| Engine | MB/s | Peak memory, MiB | Peak disk, MiB | CPU time of a restart, s |");
        Console.WriteLine("|---|--:|--:|--:|--:|");
        foreach (var engine in arguments.Names(2, Engines))
        {
            using var workspace = new Workspace("history-limit");
            var node = workspace.CreateNodes(Programs.Published, 1)[0];
            var flags = $"{StoreNode.InitialCluster(node)} --engine {engine} --history-bytes 64MiB";
            node.Start(flags);
            node.WaitUntilHealthy();
            var clock = Stopwatch.StartNew();
            var writing = OverwriteAsync(node, megabytes, rate);
            var (memory, disk) = (0.0, 0.0);
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
            while (await Task.WhenAny(writing, timer.WaitForNextTickAsync().AsTask()) != writing)
            {
                (memory, disk) = (Math.Max(memory, MemoryOf(node)), Math.Max(disk, DiskOf(node)));
            }

            await writing;
            var reached = megabytes / clock.Elapsed.TotalSeconds;
            node.Stop();
            node.Start(flags);
            node.WaitUntilHealthy();
            Console.WriteLine(
                $"| {engine} | {reached:N0} | {memory:N0} | {disk:N0} | {node.Process.CpuTime().TotalSeconds:N1} |");
        }

        return 0;
    }

    /// <summary><c>history-compaction [MB] [stores]</c>: what an idle node returns after a compaction.</summary>
    public static async Task<int> RunCompactionAsync(Arguments arguments)
    {
        Console.WriteLine("| Store | When | Anonymous memory, MiB | Resident memory, MiB | Disk, MiB |");
        Console.WriteLine("|---|---|--:|--:|--:|");
        foreach (var store in arguments.Names(1, UsedStoreScenario.Stores))
        {
            var (program, flags) = UsedStoreScenario.CommandOf(store);
            using var workspace = new Workspace("history-compaction");
            var node = workspace.StartCluster(program, 1, flags)[0];
            node.WaitUntilHealthy();
            using var caller = new StoreCaller(node.Url);
            await OverwriteAsync(node, arguments.Count(0, 1_200), rate: 0);
            Print("before the compaction");
            await caller.CompactAsync(await caller.RevisionAsync());
            await Task.Delay(TimeSpan.FromSeconds(90));
            Print("90 s after it");
            if (store == Programs.Etcd)
            {
                await caller.CallAsync("Maintenance/Defragment", new V3.DefragmentRequest());
                await Task.Delay(TimeSpan.FromSeconds(90));
                Print("90 s after `defrag`");
            }

            void Print(string when) => Console.WriteLine(
                $"| {store} | {when} | {MemoryOf(node):N0} | {node.MemoryMebibytes("VmRSS"):N0} | {DiskOf(node):N0} |");
        }

        return 0;
    }

    public static double MemoryOf(StoreNode node) => node.MemoryMebibytes("RssAnon");

    /// <summary>Unlike <c>du</c>, this does not fail if the node deletes a file meanwhile.</summary>
    public static double DiskOf(StoreNode node) => Directory
        .EnumerateFiles(node.DataPath, "*", SearchOption.AllDirectories)
        .Select(path => new FileInfo(path)).Sum(file => file.Exists ? file.Length : 0) / (double)(1 << 20);

    private static async Task OverwriteAsync(StoreNode node, int megabytes, int rate)
    {
        using var caller = new StoreCaller(node.Url);
        var value = new byte[ValueBytes];
        var clock = Stopwatch.StartNew();
        for (var i = 0L; i * ValueBytes < megabytes * 1_000_000L; i++)
        {
            var early = rate == 0 ? 0 : (i * ValueBytes / (rate * 1e6)) - clock.Elapsed.TotalSeconds;
            await Task.Delay(TimeSpan.FromSeconds(Math.Max(0, early)));
            Random.Shared.NextBytes(value);
            var key = TenantCaller.Bytes($"k{i % Keys}");
            var put = new V3.PutRequest { Key = key, Value = ByteString.CopyFrom(value) };
            await caller.CallAsync("KV/Put", put);
        }
    }
}

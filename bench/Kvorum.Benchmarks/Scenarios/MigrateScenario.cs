using System.Diagnostics;
using Kvorum.Client;

namespace Kvorum.Benchmarks;

/// <summary><c>migrate [keys]</c>: how long a writer pauses when one etcd member moves to three Kvorum nodes.</summary>
internal static class MigrateScenario
{
    public static async Task<int> RunAsync(Arguments arguments)
    {
        var keys = arguments.Count(0, 1_000_000);
        using var workspace = new Workspace("migrate");
        var target = StoreNode.Endpoints(workspace.StartCluster(Programs.Published, 3));
        var source = workspace.StartCluster(Programs.Etcd, 1)[0].Url;
        var both = $"--from {source} --endpoints {target} --timeout 1m";
        using KvorumClient etcd = Connect(source), kvorum = Connect(target);
        await etcd.GetAsync("writer");
        await Parallel.ForEachAsync(Enumerable.Range(0, keys).Chunk(128), async (chunk, cancel) =>
        {
            var puts = chunk.Select(i => Step.Put($"key/{i:D12}", new byte[100]));
            await etcd.CommitAsync(new Transaction().Then([.. puts]), cancellationToken: cancel);
        });

        var clock = Stopwatch.StartNew();
        var following = workspace.Start(Programs.Published, $"migrate {both}", readsErrors: true);
        var ready = Task.Run(() =>
        {
            while (following.StandardError.ReadLine() is { } line
                && !line.StartsWith("Ready", StringComparison.Ordinal))
            {
                Console.WriteLine($"{clock.Elapsed.TotalSeconds,6:F1} s  {line}");
            }
        });
        while (!ready.IsCompleted)
        {
            await etcd.PutAsync("writer", "etcd");
        }

        clock.Restart();
        var cutOver = workspace.Start(Programs.Published, $"migrate cut-over {both}");
        await cutOver.WaitForExitAsync();
        await kvorum.PutAsync("writer", "kvorum");
        Console.WriteLine(
            $"{keys:N0} keys: {clock.Elapsed.TotalSeconds:F2} s from the last write on etcd to the next.");
        return await kvorum.CountAsync(KeyRange.All) == keys + 1 ? cutOver.ExitCode : 1;
    }

    private static KvorumClient Connect(string urls) =>
        new(new KvorumClientOptions { Endpoints = KvorumClientOptions.ParseEndpoints(urls), Timeout = new(0, 1, 0) });
}

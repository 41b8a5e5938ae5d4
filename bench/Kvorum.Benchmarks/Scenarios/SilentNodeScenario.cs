using System.Diagnostics;
using Kvorum.Client;

namespace Kvorum.Benchmarks;

/// <summary><c>silent-node [rounds]</c>: what a frozen leader costs the .NET client and the command line.</summary>
internal static class SilentNodeScenario
{
    private static readonly string[] Commands = ["put k v", "get k", "append list 1", "member list", "lock l"];

    public static async Task<int> RunAsync(Arguments arguments)
    {
        Console.WriteLine(await MeasureAsync(arguments.Count(0, 30)));
        return 0;
    }

    public static async Task<string> MeasureAsync(int rounds)
    {
        using var workspace = new Workspace("silent-node");
        var nodes = workspace.StartCluster(Programs.Published, 3);
        List<(string Row, double Milliseconds)> results = [];
        for (var round = 0; round < rounds; round++)
        {
            var leader = Failover.WaitForLeader(nodes);
            StoreNode[] others = [.. nodes.Where(node => node != leader)];
            var command = Commands[round % Commands.Length];
            var usual = Time(command, [leader, .. others]);
            results.AddRange(await FreezeAsync(leader, others));
            var extra = Time(command, [leader, .. others]) - usual;
            results.Add(($"`kvorum {command}`, extra", extra));
            leader.Process.SetPaused(false);
        }

        var rows = results.GroupBy(result => result.Row, result => result.Milliseconds)
            .Select(row => $"| {row.Key} | {(int)row.Median():N0} | {(int)row.Max():N0} |");
        return $"| | Median, ms | Highest, ms |\n|---|--:|--:|\n{string.Join('\n', rows)}";
    }

    /// <summary>Freezes the leader, and times one call of each kind. Each has its own client on the leader.</summary>
    /// <returns>How much longer than the election each call took.</returns>
    private static async Task<(string, double)[]> FreezeAsync(StoreNode leader, StoreNode[] others)
    {
        using var caller = new StoreCaller(others[0].Url);
        List<KvorumClient> clients = [];
        List<(string Row, Func<Task> Run)> calls = [("the election", () => Failover.WriteAsync(caller))];
        foreach (var seconds in (int[])[5, 30])
        {
            var writer = Connect(seconds);
            var reader = Connect(seconds);
            var dictionary = await DistributedDictionary<int>.OpenAsync(Connect(seconds), $"d{seconds}");
            calls.Add(($"put, `Timeout` of {seconds} s", () => writer.PutAsync("k", "v")));
            calls.Add(($"read, {seconds} s", () => reader.GetAsync("k")));
            calls.Add(($"dictionary write, {seconds} s", () => dictionary.SetAsync("k", 1)));
        }

        await Task.WhenAll(calls.Select(call => call.Run()));
        var clock = Stopwatch.StartNew();
        leader.Process.SetPaused(true);
        await Task.Delay(10); // The signal must take effect before the calls arrive.
        var times = await Task.WhenAll(calls.Select(async call =>
        {
            await call.Run();
            return (call.Row, clock.Elapsed.TotalMilliseconds);
        }));
        clients.ForEach(client => client.Dispose());
        var election = times[0].TotalMilliseconds;
        return [.. times[1..].Select(time => ($"{time.Row}, extra", time.TotalMilliseconds - election))];

        KvorumClient Connect(int seconds)
        {
            clients.Add(new KvorumClient($"Endpoints={StoreNode.Endpoints([leader, .. others])};Timeout={seconds}s"));
            return clients[^1];
        }
    }

    private static double Time(string command, StoreNode[] endpoints)
    {
        var clock = Stopwatch.StartNew();
        var program = command.StartsWith("lock", StringComparison.Ordinal) ? " -- true" : "";
        Programs.Run(Programs.Published, $"{command} --endpoints {StoreNode.Endpoints(endpoints)}{program}");
        return clock.Elapsed.TotalMilliseconds;
    }
}

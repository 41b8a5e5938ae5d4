using System.Diagnostics;
using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace Kvorum.Benchmarks;

/// <summary><c>mirror [keys]</c>: what a Redis mirror costs a node, and how fast it follows.</summary>
/// <remarks>
/// Two nodes, each a cluster of its own and one with a mirror, are written by turns. Then the Redis server is paused
/// for a while, emptied, and timed until it has everything again.
/// </remarks>
internal sealed class MirrorScenario(StoreNode plain, StoreNode mirrored, Process redis)
{
    private const int Rounds = 5, RoundSeconds = 5, MissedChanges = 300_000;

    private readonly List<string> _rows = [];

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var keys = arguments.Count(0, 1_000_000);
        using var workspace = new Workspace("mirror");
        var (redis, port) = workspace.StartRedis(isDurable: false);
        var scenario = new MirrorScenario(Start(""), Start($"--mirror redis://127.0.0.1:{port}"), redis);
        await scenario.CompareAsync();
        scenario.CatchUp();
        scenario.Refill(keys, port);
        Console.WriteLine($"""
            | Median (lowest to highest) of {Rounds} rounds of {RoundSeconds} s | |
            | --- | --- |
            {string.Join('\n', scenario._rows)}
            """);
        return 0;

        StoreNode Start(string flags)
        {
            var node = workspace.StartCluster(Programs.Built, 1, flags)[0];
            node.WaitUntilHealthy();
            return node;
        }
    }

    private async Task CompareAsync()
    {
        List<(double Rate, double Cpu, double Lag)> without = [], with = [];
        for (var round = 0; round <= Rounds; round++)
        {
            without.Add(await WriteAsync(plain));
            with.Add(await WriteAsync(mirrored));
        }

        Report("writes per second, without a mirror", Spread(without.Select(turn => turn.Rate), "N0"));
        Report("writes per second, with a mirror", Spread(with.Select(turn => turn.Rate), "N0"));
        Report("node CPU time per write, without", $"{Spread(without.Select(turn => turn.Cpu), "N1")} µs");
        Report("node CPU time per write, with", $"{Spread(with.Select(turn => turn.Cpu), "N1")} µs");
        Report("peak mirror lag, in revisions", Spread(with.Select(turn => turn.Lag), "N0"));
    }

    private static async Task<(double Rate, double Cpu, double Lag)> WriteAsync(StoreNode node)
    {
        var load = Task.Run(() => node.Bench($"--op put --clients 1000 --seconds {RoundSeconds} --keys 100000"));
        var lag = 0L;
        for (; !load.IsCompleted; await Task.Delay(50))
        {
            lag = Math.Max(lag, StatusOf(node).Lag);
        }

        var report = await load;
        return (report.Rate, report.ServerCpu, lag);
    }

    private void CatchUp()
    {
        redis.SetPaused(true);
        mirrored.Bench($"--op put --clients 1000 --total {MissedChanges} --keys 100000");
        redis.SetPaused(false);
        Report($"catching up on {MissedChanges:N0} writes", TimeUntil(status => status.Lag == 0));
    }

    private void Refill(int keys, int redisPort)
    {
        mirrored.Bench($"--op fill --clients 1000 --keys {keys}");
        var before = WaitUntil(status => status.Lag == 0).Resynchronizations;
        using (var client = new TcpClient("127.0.0.1", redisPort))
        {
            client.GetStream().Write("*2\r\n$8\r\nFLUSHALL\r\n$5\r\nASYNC\r\n"u8);
            _ = client.GetStream().ReadByte();
        }

        Report($"refilling {keys:N0} keys", TimeUntil(status => status.Resynchronizations > before));
    }

    private string TimeUntil(Func<Status, bool> isDone)
    {
        var (clock, nodeBefore, redisBefore) = (Stopwatch.StartNew(), mirrored.Process.CpuTime(), redis.CpuTime());
        WaitUntil(isDone);
        return $"{clock.Elapsed.TotalSeconds:N1} s; CPU time of the node "
            + $"{(mirrored.Process.CpuTime() - nodeBefore).TotalSeconds:N1} s, "
            + $"of Redis {(redis.CpuTime() - redisBefore).TotalSeconds:N1} s";
    }

    private Status WaitUntil(Func<Status, bool> isDone) => Http.Poll(
        () => StatusOf(mirrored) is { State: "following" } status && isDone(status) ? status : null, minutesMax: 10);

    private void Report(string name, string figure)
    {
        Console.WriteLine($"{name}: {figure}");
        _rows.Add($"| {name} | {figure} |");
    }

    /// <summary>Leaves out the first round, which warms up.</summary>
    private static string Spread(IEnumerable<double> rounds, string format)
    {
        string[] sorted = [.. rounds.Skip(1).Order().Select(figure => figure.ToString(format, null))];
        return $"{sorted[sorted.Length / 2]} ({sorted[0]} to {sorted[^1]})";
    }

    private static Status StatusOf(StoreNode node)
    {
        var mirror = JsonNode.Parse(Http.Get($"{node.Url}/"))?["status"]?["mirror"];
        return new((string?)mirror?["state"], (long?)mirror?["lag"] ?? 0, (long?)mirror?["resynchronisations"] ?? 0);
    }

    private sealed record Status(string? State, long Lag, long Resynchronizations);
}

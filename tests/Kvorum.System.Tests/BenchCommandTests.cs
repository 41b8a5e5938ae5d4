using System.Net;
using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests;

/// <summary>The load generator: its calls really happen, and those that fail are told.</summary>
[Trait("Campaign", "long")]
public sealed class BenchCommandTests
{
    [Fact]
    public Task Every_operation_is_measured_on_a_running_cluster() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
        var pids = string.Join(',', cluster.Nodes.Select(node => node.Process.Pid));
        string[] common = ["--endpoints", endpoints, "--pids", pids, "--keys", "50", "--clients", "10"];
        foreach (var operation in (string[])["put", "range", "range-local", "txn", "mixed"])
        {
            // Linux reports CPU time in ticks of 10 ms, and a few hundred local reads take less than one.
            var load = await LoadAsync(["--op", operation, "--total", "10000", .. common]);
            Assert.Equal(10_000, load.GetProperty("calls").GetInt64());
            Assert.Empty(load.GetProperty("failures").EnumerateObject());
            Assert.True(load.GetProperty("server_cpu_us_per_call").GetDouble() > 0);
        }

        var watch = await LoadAsync(["--op", "watch", "--seconds", "1", .. common]);
        Assert.True(watch.GetProperty("calls").GetInt64() >= 10);
        Assert.Empty(watch.GetProperty("failures").EnumerateObject());

        var rest = await LoadAsync(["--protocol", "rest", "--op", "mixed", "--total", "200", .. common]);
        Assert.Equal(200, rest.GetProperty("calls").GetInt64());
    });

    /// <summary>A value of a megabyte is larger than what HTTP/2 lets a client send at once.</summary>
    [Fact]
    public Task Large_values_go_through_and_come_back() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        string[] common =
        [
            "--endpoints", cluster.Nodes[0].ClientUrl, "--keys", "4", "--clients", "4", "--connections", "1",
            "--total", "20", "--value-size", "1000000",
        ];
        Assert.Empty((await LoadAsync(["--op", "range", .. common])).GetProperty("failures").EnumerateObject());
    });

    [Fact]
    public Task Calls_lost_with_a_node_are_counted_and_the_others_go_on() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var follower = await cluster.FollowerAsync();
        var endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
        using var bench = KvorumProcess.Start(
            "bench", "--endpoints", endpoints, "--clients", "30", "--seconds", "3", "--output", "json");
        await Wait.UntilAsync(
            "the load", Wait.Usual, () => bench.Errors.Contains("30 clients", StringComparison.Ordinal));
        await Wait.UntilAsync(
            "writes on the follower", Wait.Usual, async () => await follower.StateAsync() is { LastApplied: > 100 });

        follower.Kill();

        Assert.Equal(0, await bench.WaitForExitAsync(Wait.Usual));
        using var document = JsonDocument.Parse(bench.Output);
        var load = document.RootElement.GetProperty("load")[0];
        Assert.Contains(load.GetProperty("failures").EnumerateObject(), failure =>
            failure.Name.StartsWith("connection lost", StringComparison.Ordinal) && failure.Value.GetInt64() > 0);
        Assert.True(load.GetProperty("calls").GetInt64() > 0);
    });

    [Fact]
    public Task A_measurement_in_which_no_call_ends_fails() => Cluster.RunAsync(1, async cluster =>
    {
        var node = new IPEndPoint(IPAddress.Loopback, new Uri((await cluster.LeaderAsync()).ClientUrl).Port);
        var distant = new IPEndPoint(IPAddress.Loopback, FreePorts.Block(1));
        using var stop = new CancellationTokenSource();
        var proxy = DelayProxy.RunAsync(distant, node, TimeSpan.FromSeconds(2), stop.Token);

        using var bench = await KvorumProcess.RunAsync(
            ["bench", "--endpoints", $"{distant}", "--clients", "1", "--seconds", "1"]);
        await stop.CancelAsync();
        await proxy;

        Assert.Contains("No call ended", bench.Errors, StringComparison.Ordinal);
        Assert.Equal(1, bench.ExitCode);
    });

    [Fact]
    public async Task An_endpoint_where_nobody_listens_ends_it_with_code_4()
    {
        var nobody = $"http://127.0.0.1:{FreePorts.Block(1)}";
        using var bench = await KvorumProcess.RunAsync(["bench", "--endpoints", nobody, "--seconds", "1"], []);
        Assert.Equal(4, bench.ExitCode);
        Assert.Contains(nobody, bench.Errors, StringComparison.Ordinal);
    }

    private static async Task<JsonElement> LoadAsync(string[] arguments)
    {
        using var bench = await KvorumProcess.RunAsync(["bench", "--output", "json", .. arguments], []);
        Assert.True(bench.ExitCode == 0, bench.Errors);
        using var document = JsonDocument.Parse(bench.Output);
        return document.RootElement.GetProperty("load")[0].Clone();
    }
}

using System.Globalization;
using System.Text.RegularExpressions;
using Kvorum.Protocol.Etcd;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;

namespace Kvorum.Server.Tests.Metrics;

/// <summary>The series that etcd's dashboard and alerts read have the values of real traffic.</summary>
public sealed class EtcdMetricsTests
{
    private const string Put = """grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put" """;
    private const string Watch = """grpc_type="bidi_stream",grpc_service="etcdserverpb.Watch",grpc_method="Watch" """;

    [Fact]
    public async Task Calls_bytes_keys_and_peer_traffic_are_counted()
    {
        await using var cluster = new TestCluster(nodes: 3);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var client = new EtcdClient(cluster.Url(1, "/"));
        using var watch = await client.WatchAsync();
        await watch.WriteAsync(new WatchRequest { ProgressRequest = new() });
        await watch.NextAsync();

        await client.PutAsync("a", new string('x', 100_000));
        await client.PutAsync("b", "");
        await client.PutAsync("b", "");
        await client.DeleteAsync("a", "c", previous: true);

        var page = await cluster.GetUntilAsync(
            1, "/metrics", page => ValueOf(page, $"grpc_server_handling_seconds_count{{{Put}}}") == 3);
        Assert.Equal(3, ValueOf(page, $"grpc_server_started_total{{{Put}}}"));
        Assert.Equal(3, ValueOf(page, $"grpc_server_handling_seconds_bucket{{{Put},le=\"+Inf\"}}"));
        Assert.Equal(1, ValueOf(page, $"grpc_server_started_total{{{Watch}}}"));
        Assert.Equal(0, ValueOf(page, $"grpc_server_handled_total{{{Watch},grpc_code=\"OK\"}}"));
        Assert.InRange(ValueOf(page, "etcd_network_client_grpc_received_bytes_total"), 100_000, 100_100);
        Assert.InRange(ValueOf(page, "etcd_network_client_grpc_sent_bytes_total"), 100_000, 100_400);
        Assert.Equal((3, 2), (ValueOf(page, "etcd_mvcc_put_total"), ValueOf(page, "etcd_mvcc_delete_total")));
        Assert.Equal(1, ValueOf(page, "etcd_server_version{server_version=\"3.5.24\"}"));
        Assert.Equal(1, ValueOf(page, "etcd_cluster_version{cluster_version=\"3.5\"}"));
        Assert.Equal(1, ValueOf(page, $"etcd_server_id{{server_id=\"{IdOf(0)}\"}}"));
        Assert.True(ValueOf(page, "process_max_fds") >= ValueOf(page, "process_open_fds"));

        var leader = cluster.Servers.FindIndex(server => server.Node.Status.Node == server.Node.Status.Leader);
        var follower = (leader + 1) % 3;
        var (leaderId, followerId) = (IdOf(leader), IdOf(follower));
        await UntilAboveAsync(leader, $"etcd_network_peer_sent_bytes_total{{To=\"{followerId}\"}}", 100_000);
        await UntilAboveAsync(follower, $"etcd_network_peer_received_bytes_total{{From=\"{leaderId}\"}}", 100_000);
        var failures = $"etcd_network_peer_sent_failures_total{{To=\"{followerId}\"}}";
        var before = ValueOf((await cluster.GetAsync(leader + 1, "/metrics")).Body, failures);
        await cluster.Servers[follower].StopAsync();
        await UntilAboveAsync(leader, failures, before + 3);

        string IdOf(int server) => $"{cluster.Servers[server].Node.Status.Node:x}";

        Task UntilAboveAsync(int server, string series, double value) =>
            cluster.GetUntilAsync(server + 1, "/metrics", page => ValueOf(page, series) > value);
    }

    [Fact]
    public async Task Health_checks_and_client_versions_are_counted_under_bounded_labels()
    {
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAsync(cluster.Options(1));
        using var client = new EtcdClient(cluster.Url(1, "/"));
        foreach (var version in new[] { "3.5", "3.5", "invented" })
        {
            await client.Grpc.UnaryAsync(
                "/etcdserverpb.Maintenance/Status", new StatusRequest(), StatusResponse.Parser,
                ("client-api-version", version));
        }

        Assert.Equal(503, (await cluster.GetAsync(1, "/health")).Status);
        Assert.Equal(200, (await cluster.GetAsync(1, "/health?serializable=true")).Status);

        var page = await cluster.GetUntilAsync(1, "/metrics", page => ValueOf(page, "etcd_server_health_success") == 1);
        Assert.Equal(1, ValueOf(page, "etcd_server_health_failures"));
        Assert.Equal((2, 1), (CallsOf("3.5"), CallsOf("unknown")));

        double CallsOf(string version) =>
            ValueOf(page, $"etcd_server_client_requests_total{{client_api_version=\"{version}\",type=\"unary\"}}");
    }

    [Fact]
    public async Task A_slow_write_gets_one_line_that_blames_the_disk()
    {
        await using var cluster = await LabCluster.StartAsync(
            nodes: 1, change: options => options with { RequestTimeout = Wait.Usual });
        using var client = new EtcdClient(cluster.Servers[0].ClientUrls[0]);
        await cluster.BreakAsync("""{"kind":"slow-disk","nodes":["n1"],"amount":400}""");

        await client.PutAsync("two\nlines", "secret");
        await cluster.PutAsync(1, "rest", "secret");

        await cluster.Logs.WaitForAsync("""Slow request: PUT /v1/kv/{key} "rest" from 127.0.0.1 succeeded""");
        var line = Assert.Single(cluster.Logs.Messages, line => line.Contains("""Put "two\nlines" from"""));
        Assert.InRange(MillisecondsOf("quorum and store"), 380, MillisecondsOf("after"));
        Assert.InRange(MillisecondsOf("log syncs"), 380, int.MaxValue);
        Assert.DoesNotContain(cluster.Logs.Messages, line => line.Contains("secret", StringComparison.Ordinal));
        var page = await (await cluster.SendAsync(1, "GET", "/metrics")).Content.ReadAsStringAsync(LabCluster.Cancel);
        Assert.Equal(0, ValueOf(page, $"grpc_server_handling_seconds_bucket{{{Put},le=\"0.25\"}}"));
        Assert.InRange(ValueOf(page, $"grpc_server_handling_seconds_sum{{{Put}}}"), 0.38, 60);

        int MillisecondsOf(string phase) =>
            int.Parse(Regex.Match(line, $@"{phase} (\d+) ms").Groups[1].Value, CultureInfo.InvariantCulture);
    }

    [Fact]
    public void A_burst_of_slow_requests_is_cut_short_and_counted()
    {
        var time = new TestClock();
        using var logs = new Peers.RecordingLoggers();
        using var context = Health.FakeKvorum.Context(new Health.FakeKvorum(), time: time);
        var log = new SlowRequestLog(context.Gate, context.Options.ElectionTimeout, logs, time);
        var request = new SlowRequest("Put", new byte[65_535], null, true, default, log.Threshold, default, default);

        for (var i = 0; i < SlowRequestLog.LinesPerSecondMax + 7; i++)
        {
            log.Add(request);
        }

        time.Advance(TimeSpan.FromSeconds(1));
        log.Add(request);

        Assert.Equal(SlowRequestLog.LinesPerSecondMax + 1, logs.Messages.Count);
        Assert.Contains("omitted: 7.", logs.Messages.Last(), StringComparison.Ordinal);
        Assert.InRange(logs.Messages.Last().Length, 0, 1_200);
    }

    /// <summary>Ignores spaces in <paramref name="series"/>; NaN if it is missing.</summary>
    private static double ValueOf(string page, string series) => page.Split('\n').Select(line => line.Split(' '))
        .Where(words => words[0] == series.Replace(" ", "", StringComparison.Ordinal))
        .Select(words => double.Parse(words[1], CultureInfo.InvariantCulture))
        .SingleOrDefault(double.NaN);
}

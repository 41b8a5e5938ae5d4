using System.Globalization;
using System.Text.RegularExpressions;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Requests;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Server.Tests.Metrics;

/// <summary>The series that etcd's dashboard and alerts read have the values of real traffic.</summary>
public sealed class EtcdMetricsTests
{
    private const string Put = """grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put" """;
    private const string Txn = """grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Txn" """;
    private const string Range = """grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Range" """;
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
        if (OperatingSystem.IsLinux())
        {
            Assert.True(ValueOf(page, "process_max_fds") >= ValueOf(page, "process_open_fds"));
        }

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
    public async Task Reads_count_on_their_node_writes_on_all_and_an_expiry_on_one()
    {
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var client = new EtcdClient(cluster.Url(1, "/"));
        var read = new RequestOp { RequestRange = new() { Key = EtcdClient.Bytes("a") } };
        var nested = new RequestOp { RequestTxn = new() { Success = { read } } };
        var write = new RequestOp { RequestPut = new() { Key = EtcdClient.Bytes("b") } };

        await client.PutAsync("a", new string('x', 1_000_000));
        await client.GetAsync("a");
        await client.GetAsync("missing");
        await client.GetAsync("a", "z");
        await cluster.GetAsync(1, "/v1/kv/a");
        await client.TxnAsync(new() { Success = { read, read }, Failure = { read } });
        await client.TxnAsync(new() { Success = { write, nested } });
        await client.RevokeAsync((await client.GrantAsync(3_600)).ID);
        await client.GrantAsync(1);
        await Wait.UntilAsync("the expiry", Wait.Usual, async () => (await client.LeasesAsync()).Leases.Count == 0);
        await cluster.GetUntilAsync(2, "/readyz", 200);

        string[] pages = [(await cluster.GetAsync(1, "/metrics")).Body, (await cluster.GetAsync(2, "/metrics")).Body];
        Assert.Equal([7, 1], ValuesOf("etcd_mvcc_range_total"));
        Assert.Equal([7, 1], ValuesOf("etcd_debugging_mvcc_range_total"));
        Assert.Equal([2, 1], ValuesOf("etcd_mvcc_txn_total"));
        Assert.Equal([3, 0], ValuesOf($"grpc_server_msg_received_total{{{Range}}}"));
        Assert.Equal([3, 0], ValuesOf($"grpc_server_msg_sent_total{{{Range}}}"));
        Assert.Equal([0, 0], ValuesOf($"grpc_server_handled_total{{{Range},grpc_code=\"Unavailable\"}}"));
        Assert.Equal([-1, -1], ValuesOf("etcd_debugging_mvcc_compact_revision"));
        Assert.Equal(1, ValuesOf("etcd_debugging_server_lease_expired_total").Sum());

        double[] ValuesOf(string series) => Array.ConvertAll(pages, page => ValueOf(page, series));
    }

    [Fact]
    public async Task Streams_their_messages_and_snapshots_are_counted()
    {
        const string Streams = "etcd_debugging_mvcc_watch_stream_total";
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var client = new EtcdClient(cluster.Url(1, "/"));
        var watch = await client.WatchAsync();
        for (var i = 0; i < 2; i++)
        {
            await watch.WriteAsync(new WatchRequest { CreateRequest = new() { Key = EtcdClient.Bytes("a") } });
            await watch.NextAsync();
        }

        await client.PutAsync("a", "1");
        await watch.NextAsync();
        await watch.NextAsync();
        await cluster.Servers[0].Node.TakeSnapshotAsync(TestContext.Current.CancellationToken);

        var (_, page) = await cluster.GetAsync(1, "/metrics");
        Assert.Equal(1, ValueOf(page, "etcd_debugging_snap_save_total_duration_seconds_count"));
        Assert.True(ValueOf(page, "etcd_debugging_snap_save_total_duration_seconds_sum") > 0);
        Assert.Equal(1, ValueOf(page, Streams));
        Assert.Equal(2, ValueOf(page, $"grpc_server_msg_received_total{{{Watch}}}"));
        Assert.Equal(4, ValueOf(page, $"grpc_server_msg_sent_total{{{Watch}}}"));
        watch.Dispose();
        await cluster.GetUntilAsync(1, "/metrics", page => ValueOf(page, Streams) == 0);
    }

    [Theory]
    [InlineData("0", "OK")]
    [InlineData("1", "InvalidArgument")]
    public async Task Of_the_invalid_stamps_only_the_retry_probe_counts_as_a_success(string session, string counted)
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var client = new EtcdClient(cluster.Url(1, "/"));

        var (code, detail) = await EtcdClient.FailureOfAsync(
            client.TxnAsync(new(), (KvorumMetadata.Session, session), (KvorumMetadata.Sequence, "0")));

        Assert.Equal(GrpcStatusCode.InvalidArgument, code);
        Assert.StartsWith(KvorumMetadata.Session, detail, StringComparison.Ordinal);
        await cluster.GetUntilAsync(
            1, "/metrics", page => ValueOf(page, $"grpc_server_handled_total{{{Txn},grpc_code=\"{counted}\"}}") == 1);
    }

    [Fact]
    public async Task Without_a_quorum_only_the_linearizable_check_waits_for_a_read_that_times_out()
    {
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAsync(cluster.Options(1));

        Assert.Equal((200, 0, 0), await CheckAsync("serializable_read"));
        Assert.Equal((200, 0, 0), await CheckAsync("data_corruption"));
        Assert.Equal((503, 1, 1), await CheckAsync("linearizable_read"));

        async Task<(int Status, double Slow, double Failed)> CheckAsync(string name)
        {
            var (status, _) = await cluster.GetAsync(1, $"/readyz/{name}");
            var (_, page) = await cluster.GetAsync(1, "/metrics");
            return (
                status, ValueOf(page, "etcd_server_slow_read_indexes_total"),
                ValueOf(page, "etcd_server_read_indexes_failed_total"));
        }
    }

    [Theory]
    [InlineData(500, false, 0, 0)]
    [InlineData(500, true, 0, 0)]
    [InlineData(501, false, 1, 0)]
    [InlineData(501, true, 1, 1)]
    public void A_short_timeout_of_a_client_is_no_slow_or_failed_read(
        int milliseconds, bool timesOut, long slow, long failed)
    {
        var time = new FakeTimeProvider();
        var metrics = new Node.NodeMetrics();
        var completions = new Node.CompletionBatcher(null!, null!, time, metrics); // Only a flush needs those two.
        var read = new Node.PendingRead(RequestGate.AnyKey, deadlineTick: 0, time.GetTimestamp());

        time.Advance(TimeSpan.FromMilliseconds(milliseconds));
        if (timesOut)
        {
            completions.Fail(read, new Node.ReadTimeoutException());
        }
        else
        {
            completions.Run(read);
        }

        Assert.Equal((slow, failed), (metrics.SlowReads, metrics.ReadsUnconfirmed));
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public void A_failure_is_the_nodes_own_unless_its_timeout_was_short(bool isShort, long own)
    {
        var metrics = new Node.NodeMetrics();
        var completions = new Node.CompletionBatcher(null!, null!, TimeProvider.System, metrics); // As above.

        completions.Fail(new Node.PendingProposal(0, askedAt: 0, isShort), new Node.NoLeaderException());
        completions.Fail(Node.PendingRead.Confirmation(0, isShort), new Node.ReadTimeoutException());

        Assert.Equal((1, 1), (metrics.ProposalsFailed, metrics.ReadsFailed));
        Assert.Equal(
            (own, own, 1 - own), (metrics.OwnProposalsFailed, metrics.OwnReadsFailed, metrics.ProposalsRushed));
    }

    [Fact]
    public void Counting_a_transaction_allocates_nothing()
    {
        var counters = new Node.OperationCounters();
        var read = new Kv.RangeResult(Kv.CommandStatus.Ok, 1, 0, [], 0, false);
        var result = new Kv.CommandResult(Kv.CommandStatus.Ok, 1, 0, new Kv.TxnResult(true, [read]));
        counters.CountIfTxn(result);

        var before = GC.GetAllocatedBytesForCurrentThread();
        counters.CountIfTxn(result);
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.Equal((0, 2), (allocated, counters.Ranges));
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

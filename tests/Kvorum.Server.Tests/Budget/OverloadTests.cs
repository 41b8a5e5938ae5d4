using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Budget;

/// <summary>A node with a small budget. Every test also checks that all memory is released at its end.</summary>
public sealed class OverloadTests : IAsyncLifetime
{
    private const int BudgetBytes = 8 << 20;

    private static readonly string Large = new('A', 1_000_000);

    private readonly TestCluster _cluster = new(nodes: 1);
    private readonly EtcdClient _etcd;

    public OverloadTests() => _etcd = new EtcdClient(_cluster.Url(1, "/"));

    private static CancellationToken Cancel => GrpcClient.Cancel;

    private MemoryBudget Budget => _cluster.Servers[0].Context.Budget;

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartAsync(_cluster.Options(1) with { BudgetBytes = BudgetBytes });
        await _etcd.PutAsync("big", Large);
    }

    public async ValueTask DisposeAsync()
    {
        await using var cluster = _cluster;
        _etcd.Dispose();
        await UntilAsync(() => Enum.GetValues<MemoryUse>()
            .All(use => use is MemoryUse.Connections || Budget.BytesOf(use) == 0));
    }

    [Fact]
    public async Task Without_memory_every_front_end_refuses_large_requests_and_changes_nothing()
    {
        var revision = await _etcd.RevisionAsync();
        Budget.Overdraw(MemoryUse.Bodies, BudgetBytes);
        Budget.Overdraw(MemoryUse.Responses, BudgetBytes);
        var put = $$"""{"key":"YQ==","value":"{{Large}}"}""";
        var read = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("big") } };
        var calls = Task.WhenAll(
            FailureOfAsync(_etcd.PutAsync("a", Large)),
            FailureOfAsync(_etcd.GetAsync("a", "z")),
            FailureOfAsync(_etcd.TxnAsync(new TxnRequest { Success = { read } })),
            FailureOfAsync(_etcd.DeleteAsync("big", previous: true)),
            FailureOfAsync(_etcd.PutAsync(new PutRequest { Key = Bytes("big"), PrevKv = true })));
        var socket = AskSocketAsync("/v3/kv/put", put);
        var statuses = await Task.WhenAll(
            SendAsync("PUT", "/v1/kv/a", Large),
            SendAsync("POST", "/keys/a", $$"""{"type":"PUT","value":["{{Large}}"]}"""),
            SendAsync("POST", "/a", $"value={Large}", "application/x-www-form-urlencoded"),
            SendAsync("POST", "/v3/kv/put", put),
            SendAsync("POST", "/v3/kv/range", """{"key":"Ymln"}"""),
            SendAsync("GET", "/v1/kv/big"),
            SendAsync("GET", "/v1/kv?prefix=b"),
            SendAsync("GET", "/keys/big"),
            SendAsync("GET", "/big"));

        Assert.All(statuses, status => Assert.Equal(HttpStatusCode.TooManyRequests, status));
        Assert.All(await calls, failure => Assert.Equal(GrpcStatusCode.ResourceExhausted, failure.Code));
        Assert.All(await calls, failure => Assert.Equal("etcdserver: too many requests", failure.Detail));
        Assert.Contains("too many requests", await socket);
        Assert.Equal(revision, await _etcd.RevisionAsync());
        Assert.Equal(15, Budget.Shortages.RefusalsFor(Node.LoadResource.Requests));
        await AssertSmallRequestsGoOnAsync();
        Budget.Release(MemoryUse.Bodies, BudgetBytes);
        Budget.Release(MemoryUse.Responses, BudgetBytes);
    }

    [Fact]
    public async Task Waiting_puts_do_not_block_their_connection_and_are_served_when_memory_is_free()
    {
        Budget.Overdraw(MemoryUse.Bodies, BudgetBytes / 2);
        var puts = Enumerable.Range(0, 12).Select(i => _etcd.PutAsync($"k{i}", Large[..200_000])).ToArray();
        await UntilAsync(() => Budget.Waiters == puts.Length);
        await _etcd.GetAsync("small");

        Budget.Release(MemoryUse.Bodies, BudgetBytes / 2);
        await Task.WhenAll(puts);
        Assert.Equal(puts.Length, (await _etcd.GetAsync("k", "l")).Kvs.Count);
    }

    [Fact]
    public async Task One_key_reads_as_in_a_range_at_every_size()
    {
        var lease = (await _etcd.GrantAsync(600)).ID;
        foreach (var bytes in (int[])[0, 1, 127, 128, 4_000, 4_096, 16_383, 16_384, 32_700, 32_768, 70_000])
        {
            await _etcd.PutAsync(new PutRequest { Key = Bytes("k"), Value = Bytes(Large[..bytes]), Lease = lease });
            Assert.Equal(await _etcd.GetAsync("k", "l"), await _etcd.GetAsync("k"));
        }

        Assert.Equal(await _etcd.GetAsync("none", "o"), await _etcd.GetAsync("none"));
    }

    [Fact]
    public async Task Many_reads_of_a_medium_value_do_not_cost_the_connection()
    {
        await _etcd.PutAsync("k", Large[..30_000]);

        await Parallel.ForAsync(0, 1_000, new ParallelOptions { MaxDegreeOfParallelism = 100 }, async (_, _) =>
            Assert.Equal(30_000, (await _etcd.GetAsync("k")).Kvs.Single().Value.Length));

        Assert.Equal(0, Budget.Shortages.RefusalsFor(Node.LoadResource.Connections));
    }

    [Theory]
    [InlineData("prefix=k")]
    [InlineData("prefix=k&delimiter=/")]
    public async Task A_page_of_the_HTTP_API_waits_for_memory_and_is_complete(string query)
    {
        for (var i = 0; i < 20; i++)
        {
            await _etcd.PutAsync($"k{i}", Large[..10_000]);
        }

        var url = _cluster.Url(1, $"/v1/kv?{query}");
        var expected = await _cluster.Http.GetStringAsync(url, Cancel);
        Budget.Overdraw(MemoryUse.Responses, BudgetBytes);
        var page = _cluster.Http.GetStringAsync(url, Cancel);
        await UntilAsync(() => Budget.Waiters == 1 || page.IsCompleted);
        Budget.Release(MemoryUse.Responses, BudgetBytes);

        Assert.Equal(expected, await page);
    }

    [Fact]
    public async Task Reads_and_watchers_that_waited_for_memory_miss_nothing()
    {
        for (var i = 0; i < 5; i++)
        {
            await _etcd.PutAsync($"k{i}", Large);
        }

        var start = await _etcd.RevisionAsync() + 1;
        for (var i = 0; i < 5; i++)
        {
            await _etcd.DeleteAsync($"k{i}");
        }

        Budget.Overdraw(MemoryUse.Responses, BudgetBytes);
        var read = _etcd.GetAsync("k", "l", start - 1);
        using var watch = await _etcd.WatchAsync();
        await CreateAsync(
            watch, new() { Key = Bytes("k"), RangeEnd = Bytes("l"), StartRevision = start, PrevKv = true });
        await UntilAsync(() => Budget.Waiters == 2);
        Budget.Release(MemoryUse.Responses, BudgetBytes);

        Event[] events = [.. (await watch.NextAsync()).Events, .. (await watch.NextAsync()).Events];
        Assert.Equal([0, 1, 2, 3, 4], events.Select(deleted => deleted.Kv.ModRevision - start));
        Assert.True((await read).Kvs.SequenceEqual(events.Select(deleted => deleted.PrevKv)));
    }

    [Fact]
    public async Task Leaked_watches_are_refused_before_they_starve_other_calls()
    {
        var streams = new List<GrpcStream<WatchResponse>>();
        var refused = await Assert.ThrowsAsync<GrpcException>(async () =>
        {
            while (streams.Count < BudgetBytes / MemoryCosts.StreamBytes)
            {
                streams.Add(await _etcd.WatchAsync());
                await CreateAsync(streams[^1], new() { Key = Bytes("w") });
            }
        });

        Assert.Equal(GrpcStatusCode.Unavailable, refused.Code);
        Assert.Contains("memory", (await CreateAsync(streams[0], new() { Key = Bytes(Large) })).CancelReason);
        Assert.Equal(HttpStatusCode.TooManyRequests, await SendAsync("POST", "/v3/lock/lock", """{"name":"YQ=="}"""));
        await AssertSmallRequestsGoOnAsync();
        await _etcd.PutAsync("w", "1");
        Assert.Single((await streams[0].NextAsync()).Events);
        streams.ForEach(stream => stream.Dispose());
    }

    [Fact]
    public async Task A_stalled_sender_loses_its_reservation()
    {
        using var stalled = await _etcd.Grpc.OpenAsync("/etcdserverpb.Watch/Watch", WatchResponse.Parser);
        await stalled.WriteRawAsync([0, 0, 0x15, 0, 0]);
        await UntilAsync(() => Budget.BytesOf(MemoryUse.Bodies) == 0x15_0000 * MemoryCosts.BodyCopies);

        await Assert.ThrowsAsync<HttpRequestException>(stalled.ReadAsync);
        await _etcd.PutAsync("a", Large);
    }

    [Fact]
    public async Task A_connection_beyond_the_budget_serves_a_probe_and_is_closed()
    {
        Budget.Overdraw(MemoryUse.Connections, BudgetBytes);
        await AssertProbeIsServedAndClosedAsync();
    }

    [Fact]
    public async Task While_history_cannot_give_way_a_connection_serves_a_probe_and_is_closed()
    {
        Budget.Resize(spareBytes: 100 * BudgetBytes, freeBytes: BudgetBytes, bufferBytes: 0);
        Budget.Overdraw(MemoryUse.Connections, BudgetBytes);
        await AssertProbeIsServedAndClosedAsync();
    }

    [Fact]
    public async Task A_connection_that_fills_the_web_servers_buffers_is_closed()
    {
        using var client = new HttpClient();
        var body = Encoding.ASCII.GetBytes("""{"name":"YQ=="}""" + new string(' ', 120_000)); // The rest is not read.
        var calls = Enumerable.Range(0, 90).Select(_ => client.SendAsync(
            new HttpRequestMessage(HttpMethod.Post, _cluster.Url(1, "/v3/election/observe"))
            {
                Content = new ByteArrayContent(body),
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            },
            Cancel)).ToArray();

        await Assert.ThrowsAsync<HttpRequestException>(() => Task.WhenAny(calls).Unwrap());
        Assert.Equal(1, Budget.RefusalsOf(MemoryUse.Connections));
        await AssertSmallRequestsGoOnAsync();
    }

    [Fact]
    public async Task Requests_that_are_too_long_or_would_expand_are_client_errors()
    {
        var values = string.Join(',', Enumerable.Repeat("{}", 100_000));
        Assert.Equal(HttpStatusCode.BadRequest, await SendAsync("POST", "/v3/kv/txn", $$"""{"x":[{{values}}]}"""));
        Assert.Equal(HttpStatusCode.BadRequest, await SendAsync("POST", "/v3/kv/put", new string(' ', 5_000_000)));

        using var watch = await _etcd.WatchAsync();
        var create = new WatchCreateRequest { Filters = { new WatchCreateRequest.Types.FilterType[100_000] } };
        Assert.Equal(GrpcStatusCode.InvalidArgument, (await FailureOfAsync(CreateAsync(watch, create))).Code);
    }

    private static async Task<WatchResponse> CreateAsync(GrpcStream<WatchResponse> stream, WatchCreateRequest create)
    {
        await stream.WriteAsync(new WatchRequest { CreateRequest = create });
        return await stream.NextAsync();
    }

    private static Task UntilAsync(Func<bool> condition) =>
        Wait.UntilAsync("the condition", Peers.TestNode.Patience, condition);

    private async Task AssertProbeIsServedAndClosedAsync()
    {
        using var client = new TcpClient("127.0.0.1", _cluster.ClientPort(1));
        await client.GetStream().WriteAsync("GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"u8.ToArray(), Cancel);
        using var reader = new StreamReader(client.GetStream());
        Assert.StartsWith(
            "HTTP/1.1 200", await reader.ReadToEndAsync(Cancel).WaitAsync(Peers.TestNode.Patience, Cancel));
    }

    private async Task AssertSmallRequestsGoOnAsync()
    {
        var lease = await _etcd.GrantAsync(60);
        await _etcd.PutAsync("small", Large[..10_000], lease.ID);
        Assert.Single((await _etcd.GetAsync("small")).Kvs);
        using var renewals = await _etcd.KeepAliveAsync();
        await renewals.WriteAsync(new LeaseKeepAliveRequest { ID = lease.ID });
        Assert.Equal(60, (await renewals.NextAsync()).TTL);
        Assert.Equal(HttpStatusCode.OK, await SendAsync("GET", "/readyz"));
        Assert.Contains($"kvorum_memory_budget_bytes {BudgetBytes}", (await _cluster.GetAsync(1, "/metrics")).Body);
    }

    private async Task<HttpStatusCode> SendAsync(
        string method, string path, string? body = null, string type = "application/json")
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), _cluster.Url(1, path));
        request.Content = body is null ? null : new StringContent(body, Encoding.UTF8, type);
        using var response = await _cluster.Http.SendAsync(request, Cancel);
        Assert.Equal(response.StatusCode is HttpStatusCode.TooManyRequests, response.Headers.RetryAfter is not null);
        return response.StatusCode;
    }

    private async Task<string> AskSocketAsync(string path, string message)
    {
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{_cluster.ClientPort(1)}{path}"), Cancel);
        await socket.SendAsync(Encoding.UTF8.GetBytes(message), WebSocketMessageType.Text, true, Cancel);
        var response = new byte[1024];
        return Encoding.UTF8.GetString(response, 0, (await socket.ReceiveAsync(response, Cancel)).Count);
    }
}

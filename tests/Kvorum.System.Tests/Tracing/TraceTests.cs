using System.Diagnostics;
using System.Net;
using Kvorum.Client;

namespace Kvorum.SystemTests.Tracing;

/// <summary>Traces as a collector gets them, from a caller with OpenTelemetry's SDK and from node processes.</summary>
[Trait("Campaign", "sample")]
public sealed class TraceTests(TracedCluster traced) : IClassFixture<TracedCluster>
{
    private const string CallerSpan = "b7ad6b7169203331";

    private OtlpReceiver Receiver => traced.Receiver;

    [Theory]
    [InlineData("n1")]
    [InlineData("n2")]
    [InlineData("n3")]
    public async Task A_put_is_one_trace_from_the_caller_through_replication_and_apply(string name)
    {
        var leader = await traced.Cluster.LeaderAsync();
        var node = traced.Cluster.Nodes.Single(one => one.Name == name);
        using var client = Connect(node.ClientUrl);
        var revision = 0L;

        var trace = await TracedCluster.TraceAsync(async () => revision = await client.PutAsync("colour", "red"));

        var call = Assert.Single(Receiver.ChildrenOf(await Receiver.SpanAsync(trace, "checkout")));
        Assert.Equal(("Put", 3, false), (call.Name, call.Kind, call.IsError));
        AssertTags(
            call, "service.name=shop", "db.system.name=kvorum", "db.operation.name=Put", "server.address=127.0.0.1",
            $"server.port={new Uri(node.ClientUrl).Port}");
        var request = await Receiver.SpanAsync(trace, "etcdserverpb.KV/Put");
        Assert.Equal((call.Id, 2, false), (request.Parent, request.Kind, request.IsError));
        AssertTags(
            request, "service.name=kvorum", $"service.instance.id={name}", $"kvorum.node={name}",
            "rpc.response.status_code=OK", "client.address=127.0.0.1");
        var stages = Receiver.ChildrenOf(request);
        Assert.Equal(["queue", "replicate", "apply"], stages.Select(stage => stage.Name));
        Assert.All(stages, stage => Assert.InRange(stage.End, stage.Start + 1, request.End));
        Assert.InRange(stages[0].Start, request.Start, request.End);
        AssertTags(stages[2], $"kvorum.revision={revision}", "kvorum.result=Ok");
        var peer = Receiver.ChildrenOf(stages[1]).First(part => part.Name != "sync");
        Assert.Equal(node == leader ? "append" : "forward", peer.Name);
        Assert.Equal(node != leader, peer.Tags["kvorum.peer"] == leader.Name);
    }

    [Fact]
    public async Task A_call_that_fails_over_is_one_span_that_names_the_last_endpoint()
    {
        var leader = await traced.Cluster.LeaderAsync();
        using var client = Connect($"http://127.0.0.1:{FreePorts.Block(1)},{leader.ClientUrl}");

        var trace = await TracedCluster.TraceAsync(() => client.GetAsync("colour"));

        var call = await Receiver.SpanAsync(trace, "Range");
        Assert.False(call.IsError);
        AssertTags(call, $"server.port={new Uri(leader.ClientUrl).Port}", "kvorum.failed_attempts=1");
        Assert.Equal(call.Id, (await Receiver.SpanAsync(trace, "etcdserverpb.KV/Range")).Parent);
    }

    [Fact]
    public async Task A_refusal_is_an_error_of_the_caller_and_not_of_the_node()
    {
        using var client = Connect(traced.Cluster.Nodes[0].ClientUrl);

        var trace = await TracedCluster.TraceAsync(() =>
            Assert.ThrowsAsync<KvorumRefusedException>(() => client.CompactAsync(1_000_000)));

        var call = await Receiver.SpanAsync(trace, "Compact");
        var request = await Receiver.SpanAsync(trace, "etcdserverpb.KV/Compact");
        Assert.Equal((true, false), (call.IsError, request.IsError));
        AssertTags(call, "error.type=OutOfRange", "db.response.status_code=OutOfRange");
        AssertTags(request, "rpc.response.status_code=OUT_OF_RANGE");
    }

    [Fact]
    public async Task A_leases_background_renewals_have_no_spans()
    {
        using var client = Connect(traced.Cluster.Nodes[0].ClientUrl);
        Lease? lease = null;

        await TracedCluster.TraceAsync(async () => lease = await client.GrantLeaseAsync(TimeSpan.FromSeconds(3)));

        await using var renewed = lease;
        Assert.NotNull(renewed);
        var left = renewed.Left;
        await Wait.UntilAsync("a renewal", Wait.Usual, () =>
        {
            var before = left;
            left = renewed.Left;
            return left > before;
        });

        // Spans are exported in the order in which they end.
        var later = await TracedCluster.TraceAsync(() => Task.CompletedTask);
        await Wait.UntilAsync("a later span", Wait.Usual, () => Receiver.Spans.Any(span => span.Trace == later));
        Assert.DoesNotContain(Receiver.Spans, IsRenewal);

        // A renewal that the program makes itself keeps its span.
        await client.RenewLeaseAsync(renewed.Id);
        await Wait.UntilAsync("the span of an explicit renewal", Wait.Usual, () => Receiver.Spans.Any(IsRenewal));

        // The listener also receives the spans of other tests in this process, which call other nodes.
        bool IsRenewal(ReceivedSpan span) => span.Name == "LeaseKeepAlive"
            && span.Tags.GetValueOrDefault("server.port") == $"{new Uri(traced.Cluster.Nodes[0].ClientUrl).Port}";
    }

    [Theory]
    [InlineData("PUT", "/v1/kv/colour", "red", "/v1/kv/{key}", 204)]
    [InlineData("POST", "/keys/colours", """{"type":"APPEND","value":"red"}""", "/keys/{key}", 204)]
    [InlineData("POST", "/v3/kv/put", """{"key":"YQ==","value":"Yg=="}""", "/v3/kv/put", 200)]
    public async Task An_http_request_continues_the_trace_of_its_header(
        string method, string path, string body, string route, int status)
    {
        var trace = ActivityTraceId.CreateRandom().ToHexString();

        Assert.Equal(status, (int)await SendAsync(method, path, body, $"00-{trace}-{CallerSpan}-01", "shop=1"));

        var request = await Receiver.SpanAsync(trace, $"{method} {route}");
        Assert.Equal((CallerSpan, "shop=1"), (request.Parent, request.State));
        AssertTags(request, $"http.route={route}", $"http.response.status_code={status}");
        Assert.Equal(["queue", "replicate", "apply"], Receiver.ChildrenOf(request).Select(stage => stage.Name));
    }

    [Theory]
    [InlineData("nonsense")]
    [InlineData("00-00000000000000000000000000000000-0000000000000000-01")]
    [InlineData("00-0af7651916cd43dd8448eb211c80319c-b7ad6b716920333x-01")]
    [InlineData("ff-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")]
    public async Task A_malformed_traceparent_is_ignored(string header)
    {
        var before = Roots();

        Assert.Equal(HttpStatusCode.OK, await SendAsync("GET", "/v1/kv?prefix=none", body: null, header));

        await Wait.UntilAsync("a new trace", Wait.Usual, () => Roots() == before + 1);

        int Roots() => Receiver.Spans.Count(span => span is { Name: "GET /v1/kv", Parent: "" });
    }

    [Fact]
    public async Task Unsampled_requests_probes_and_an_oversized_tracestate_are_left_out()
    {
        string[] traces = [.. Enumerable.Range(0, 3).Select(_ => ActivityTraceId.CreateRandom().ToHexString())];

        await SendAsync("PUT", "/v1/kv/a", "b", $"00-{traces[0]}-{CallerSpan}-00");
        await SendAsync("GET", "/readyz", null, $"00-{traces[1]}-{CallerSpan}-01");
        await SendAsync("GET", "/", null, $"00-{traces[1]}-{CallerSpan}-01");
        await SendAsync("PUT", "/v1/kv/a", "b", $"00-{traces[2]}-{CallerSpan}-01", $"a={new string('x', 600)}");

        Assert.Equal("", (await Receiver.SpanAsync(traces[2], "PUT /v1/kv/{key}")).State);
        Assert.DoesNotContain(Receiver.Spans, span => span.Trace == traces[0] || span.Trace == traces[1]);
    }

    [Fact]
    public async Task Spans_hold_no_keys_values_users_or_passwords()
    {
        const string Secret = "c0nfidential";
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri((await traced.Cluster.LeaderAsync()).ClientUrl)],
            Timeout = Wait.Usual,
            User = Secret,
            Password = Secret,
        });

        var trace = await TracedCluster.TraceAsync(async () =>
        {
            await client.PutAsync(Secret, Secret);
            await client.GetAsync(Secret);
            await Assert.ThrowsAsync<KvorumRefusedException>(() =>
                client.PutAsync(Secret, Secret, new() { LeaseId = 7 }));
            await Assert.ThrowsAsync<KvorumRefusedException>(() => client.Auth.GrantRoleAsync(Secret, Secret));
            var parent = Activity.Current?.Id ?? "";
            await SendAsync("PUT", $"/v1/kv/{Secret}?{Secret}={Secret}", Secret, parent);
            await SendAsync(Secret, $"/{Secret}", Secret, parent);
        });

        foreach (var last in (string[])["checkout", "etcdserverpb.Auth/UserGrantRole", "HTTP /{key}"])
        {
            await Receiver.SpanAsync(trace, last);
        }

        Assert.DoesNotContain(Receiver.Requests, request => request.Contains(Secret, StringComparison.Ordinal));
    }

    private static KvorumClient Connect(string endpoints) => new(new KvorumClientOptions
    {
        Endpoints = KvorumClientOptions.ParseEndpoints(endpoints),
        Timeout = Wait.Usual,
    });

    private static void AssertTags(ReceivedSpan span, params string[] expected) =>
        Assert.Superset(expected.ToHashSet(), span.Tags.Select(tag => $"{tag.Key}={tag.Value}").ToHashSet());

    private async Task<HttpStatusCode> SendAsync(
        string method, string path, string? body, string parent, string? state = null)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, ActivityHeadersPropagator = null });
        using var request = new HttpRequestMessage(new HttpMethod(method), traced.Cluster.Nodes[0].ClientUrl + path);
        request.Content = body is null ? null : new StringContent(body, null, "application/json");
        request.Headers.TryAddWithoutValidation("traceparent", parent);
        request.Headers.TryAddWithoutValidation("tracestate", state);
        using var response = await http.SendAsync(request);
        return response.StatusCode;
    }
}

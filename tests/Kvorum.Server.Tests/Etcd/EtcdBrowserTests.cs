using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Pages of other origins, and streams over a WebSocket.</summary>
public sealed class EtcdBrowserTests : IAsyncLifetime
{
    private const string Friend = "https://ops.example";
    private const string Stranger = "https://evil.example";

    private readonly TestCluster _cluster = new(nodes: 1);

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartAsync(_cluster.Options(1) with { AllowedOrigins = [Friend] });
        using var etcd = new EtcdClient(_cluster.Url(1, "/"));
        await etcd.PutAsync("k", "old");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(Friend, "POST", "/v3/kv/range", 200, true)]
    [InlineData(Friend, "POST", "/v3/kv/none", 404, true)] // The page may read what went wrong.
    [InlineData(Friend, "GET", "/v1/kv/k", 200, true)]
    [InlineData(Friend, "OPTIONS", "/v3/kv/range", 200, true)]
    [InlineData(Stranger, "POST", "/v3/kv/deleterange", 403, false)] // A browser sends this without asking first.
    [InlineData(Stranger, "PUT", "/v1/kv/k", 403, false)]
    [InlineData(Stranger, "GET", "/v1/kv/k", 200, false)] // And its page may not read the answer.
    [InlineData(Stranger, "OPTIONS", "/v3/kv/range", 501, false)]
    [InlineData(null, "POST", "/v3/kv/range", 200, false)]
    public async Task A_page_of_another_origin_may_use_the_port_if_its_origin_is_allowed(
        string? origin, string method, string path, int status, bool isAllowed)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), _cluster.Url(1, path));
        request.Headers.TryAddWithoutValidation("Origin", origin);
        request.Headers.Add("Access-Control-Request-Method", "POST");
        request.Content = method == "POST" ? new StringContent("""{"key":"aw=="}""") : null;
        using var answer = await _cluster.Http.SendAsync(request, GrpcClient.Cancel);
        Assert.Equal((HttpStatusCode)status, answer.StatusCode);
        Assert.Equal(isAllowed, answer.Headers.TryGetValues("Access-Control-Allow-Origin", out var values));
        Assert.Equal(isAllowed ? origin : null, values?.Single());
    }

    [Theory]
    [InlineData("/v1/kv/k")]
    [InlineData("/keys/k")]
    [InlineData("/k")]
    [InlineData("/dashboard/recording")]
    [InlineData("/metrics")]
    public async Task A_strangers_name_that_leads_here_opens_nothing_to_its_page(string path)
    {
        var (status, body) = await AskAsync("evil.example:2379", path, ("Accept-Language", "en"));
        Assert.Equal(403, status);
        Assert.Contains(
            "Host: expected an address or name of this node, or one listed in --cors, found "
            + "'http://evil.example:2379'.",
            body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_browsers_must_call_a_node_by_a_name_of_its_own()
    {
        (int Status, string Host, (string, string)[] Headers)[] cases =
        [
            (403, "evil.example", [("Accept-Language", ""), ("User-Agent", "curl/8.0")]), // As a page may change them.
            (403, "evil.example", [("Accept-Language", "en"), ("Sec-Fetch-Mode", "cors"), ("Sec-Fetch-Site", "none")]),
            (403, "evil.example", [("Origin", "http://evil.example")]),
            (403, "evil.example", [("User-Agent", "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Firefox/140.0")]),
            (403, "evil.example", [("Sec-Fetch-Site", "same-origin"), ("User-Agent", "curl/8.0")]),
            (200, "ops.example:2379", [("User-Agent", "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Firefox/140.0")]),
            (200, "ops.example:2379", [("Accept-Language", "en")]),
            (200, "LOCALHOST:2379", [("Accept-Language", "en")]),
            (200, "[::1]:2379", [("Accept-Language", "en")]),
            (200, Environment.MachineName, [("Accept-Language", "en")]),
            (200, "kvorum.company.example", []), // Most programs.
            (200, "kvorum.company.example", [("User-Agent", "Mozilla/5.0 (Linux) PowerShell/7.5.0")]),
            (200, "kvorum.company.example", [("Accept-Language", "*"), ("Sec-Fetch-Mode", "cors")]), // Node.js.
        ];
        foreach (var (expected, host, headers) in cases)
        {
            var (status, _) = await AskAsync(host, "/v1/kv/k", headers);
            Assert.True(expected == status, $"{host} with {string.Join("; ", headers)}: {status}");
        }
    }

    [Fact]
    public async Task Browsers_call_a_node_as_they_like_when_any_page_may_use_it()
    {
        await using var open = new TestCluster(nodes: 1);
        await open.StartAsync(open.Options(1) with { AllowedOrigins = ["*"] });
        using var request = new HttpRequestMessage(HttpMethod.Get, open.Url(1, "/version"));
        request.Headers.Host = "kvorum.company.example";
        request.Headers.Add("Accept-Language", "en");
        using var answer = await open.Http.SendAsync(request, GrpcClient.Cancel);
        Assert.Equal(HttpStatusCode.OK, answer.StatusCode);
    }

    [Fact]
    public async Task A_watch_over_a_websocket_sends_each_event_in_a_message()
    {
        using var socket = await OpenAsync(Friend);
        await SendAsync(socket, """{"create_request":{"key":"aw==","start_revision":"1"}}""");
        Assert.True((await ReadAsync(socket)).GetProperty("result").GetProperty("created").GetBoolean());
        Assert.Equal("b2xk", ValueIn(await ReadAsync(socket)));
        using var etcd = new EtcdClient(_cluster.Url(1, "/"));
        await etcd.PutAsync("k", "new");
        Assert.Equal("bmV3", ValueIn(await ReadAsync(socket)));

        await SendAsync(socket, """{"cancel_request":{"watch_id":"0"}}""");
        Assert.True((await ReadAsync(socket)).GetProperty("result").GetProperty("canceled").GetBoolean());
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, GrpcClient.Cancel);
        Assert.Equal(WebSocketCloseStatus.NormalClosure, socket.CloseStatus);
    }

    [Fact]
    public async Task A_malformed_request_closes_the_websocket_with_a_reason()
    {
        using var socket = await OpenAsync(origin: null);
        await SendAsync(socket, "{no");
        Assert.Equal(3, (await ReadAsync(socket)).GetProperty("error").GetProperty("grpc_code").GetInt32());
        var end = await socket.ReceiveAsync(new byte[16], GrpcClient.Cancel);
        Assert.Equal(WebSocketCloseStatus.InvalidPayloadData, end.CloseStatus);
    }

    [Fact]
    public async Task A_page_of_an_unlisted_origin_is_refused_a_websocket()
    {
        var refused = await Assert.ThrowsAsync<WebSocketException>(() => OpenAsync(Stranger));
        Assert.Contains("403", refused.Message, StringComparison.Ordinal);
        using var own = await OpenAsync(_cluster.Url(1, "/").GetLeftPart(UriPartial.Authority));
        Assert.Equal(WebSocketState.Open, own.State);
    }

    private async Task<(int Status, string Body)> AskAsync(
        string host, string path, params (string Name, string Value)[] headers)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, _cluster.Url(1, path)) { Headers = { Host = host } };
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        using var answer = await _cluster.Http.SendAsync(request, GrpcClient.Cancel);
        return ((int)answer.StatusCode, await answer.Content.ReadAsStringAsync(GrpcClient.Cancel));
    }

    private static string? ValueIn(JsonElement answer) =>
        answer.GetProperty("result").GetProperty("events")[0].GetProperty("kv").GetProperty("value").GetString();

    private static Task SendAsync(ClientWebSocket socket, string text) => socket.SendAsync(
        Encoding.UTF8.GetBytes(text), WebSocketMessageType.Text, endOfMessage: true, GrpcClient.Cancel);

    private static async Task<JsonElement> ReadAsync(ClientWebSocket socket)
    {
        var buffer = new byte[4096];
        var read = await socket.ReceiveAsync(buffer, GrpcClient.Cancel).WaitAsync(Peers.TestNode.Patience);
        Assert.Equal((WebSocketMessageType.Text, true), (read.MessageType, read.EndOfMessage));
        return JsonDocument.Parse(buffer.AsMemory(0, read.Count)).RootElement;
    }

    private async Task<ClientWebSocket> OpenAsync(string? origin)
    {
        var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Origin", origin);
        await socket.ConnectAsync(
            new UriBuilder(_cluster.Url(1, "/v3/watch")) { Scheme = "ws" }.Uri, GrpcClient.Cancel);
        return socket;
    }
}

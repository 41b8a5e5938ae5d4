using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Reflection;
using Kvorum.Server.Hosting;
using Kvorum.Server.Load;
using Kvorum.Server.OnePort;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Security;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using static Kvorum.Server.Tests.OnePort.RawClient;

namespace Kvorum.Server.Tests.OnePort;

/// <summary>What real clients send, and how their connections end.</summary>
public sealed class ClientPortTests : IDisposable
{
    private const string Version = "\"etcdserver\"";
    private const string Watch = """{"create_request":{"key":"YQ=="}}""";

    private static readonly string[] Authorities =
    [
        "#initially=[http://127.0.0.1:2379]", "127.0.0.1:2379,127.0.0.1:2381", "unix:/run/x.sock", "%2Frun%2Fx.sock",
        "http://127.0.0.1:2379", "https://[::1]:2379", "[fe80::1%25eth0]:2379", "[::]:2379", "::1", ":2379", "a:",
        "a:etcd", "user@localhost", "localhost,a", "a;b", "a b", "*", "b\u00fccher",
    ];

    private readonly TestCertificates _certificates = new();
    private TlsFiles? _files;
    private int _port;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Any_authority_is_served_but_not_to_a_browser(bool isTls)
    {
        await using var cluster = await StartAsync(isTls);
        using var client = await ConnectAsync(_port, _files, isHttp2: true);
        foreach (var authority in Authorities)
        {
            Has(Version, await client.RequestAsync(Get(authority)));
            Has(Version, await client.RequestAsync("\u00c1\u00c0\u00bf\u00be")); // The same from HPACK's table.
            Has(Version, await SendAsync($"GET /version HTTP/1.1\r\nhost: {authority}"));
            Has("Host: expected", await client.RequestAsync(Get(authority) + Field("accept-language", "en")));
            Has(" 403 ", await SendAsync(
                $"DELETE /v1/kv/a HTTP/1.1\r\nHost: {authority}\r\nOrigin: http://authority.invalid"));
        }

        Has(Version, await client.RequestAsync(Get("[::1]:2379") + Field("accept-language", "en")));
        Has(Version, await client.RequestAsync(Get("")));
        foreach (var scheme in new[] { "https", "unix", "etcd_endpoints", "http://" })
        {
            Has(Version, await client.RequestAsync(Get("a", scheme)));
        }

        Has(Version, await SendAsync("GET http://b/version HTTP/1.1\r\nHost: a"));
        Has(Version, await SendAsync("GET /version HTTP/1.1\r\nHost: a\r\nCookie: caf\u00e9"));
        Has(Version, await SendAsync(
            "GET /version HTTP/1.1\r\nHost: a" + string.Concat(Enumerable.Range(0, 200).Select(i => $"\r\nx{i}: 1"))));
        Assert.Empty(Refusals(cluster));
    }

    [Fact]
    public async Task Headers_may_exceed_the_read_ahead_of_a_small_node()
    {
        using var logs = new RecordingLoggers();
        await using var app = await ListenAsync(
            logs, http => http.Response.WriteAsync($"[{http.Request.Headers["x"][0]?.Length}]"), budgetBytes: 200_000);

        Has("[20000]", await SendAsync($"GET / HTTP/1.1\r\nHost: a\r\nx: {new string('x', 20_000)}"));
    }

    [Fact]
    public async Task A_cancelled_call_is_not_logged_as_refused()
    {
        await using var cluster = await StartAsync(isTls: false);
        using var client = await ConnectAsync(_port, _files, isHttp2: true);
        var post = Field(":method", "POST") + Field(":scheme", "http") + Field(":path", "/v3/watch");
        Has("created", await client.RequestAsync(post + Field(":authority", "a"), Watch));

        await client.CancelWhileReadingAsync();

        Has(Version, await client.RequestAsync(Get("a")));
        Assert.Empty(Refusals(cluster));
    }

    [Fact]
    public async Task What_the_web_server_refuses_is_logged_once_per_reason_with_the_address()
    {
        await using var cluster = await StartAsync(isTls: false);
        for (var i = 0; i < 5; i++)
        {
            Has(" 400 ", await SendAsync("GET /version HTTP/1.1"));
            using var client = await ConnectAsync(_port, _files, isHttp2: true);
            Assert.Null(await client.RequestAsync(Get("a", path: $"no\u001bslash{i}")));
            Assert.Null(await client.RequestAsync(Get("a\r\nb")));
        }

        Assert.Collection(
            Refusals(cluster), line => Has("missing Host header", line), line => Has("no?slash0", line),
            line => Has("PROTOCOL_ERROR", line));
        Assert.All(Refusals(cluster), line => Has("Warning Refused a request from 127.0.0.1:", line));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_half_closed_connection_is_closed_and_not_reset(bool isTls)
    {
        const string Post = "POST /v3/watch HTTP/1.1\r\nHost: a\r\n";
        await using var cluster = await StartAsync(isTls);
        using var sized = await ConnectAsync(_port, _files, isHttp2: false);
        await sized.SendAsync($"{Post}Content-Length: {Watch.Length}\r\n\r\n{Watch}");
        Assert.EndsWith("\r\n0\r\n\r\n", await HalfCloseAsync(sized, "created"), StringComparison.Ordinal);

        using var chunked = await ConnectAsync(_port, _files, isHttp2: false);
        await chunked.SendAsync($"{Post}Transfer-Encoding: chunked\r\n\r\n{Watch.Length:x}\r\n{Watch}\r\n");
        await HalfCloseAsync(chunked, "created");

        using var grpc = await ConnectAsync(_port, _files, isHttp2: true);
        Assert.NotNull(await grpc.RequestAsync(
            Field(":method", "POST") + Field(":scheme", "http") + Field(":path", "/etcdserverpb.Watch/Watch")
                + Field("content-type", "application/grpc"),
            "\0\0\0\0\u0005\n\u0003\n\u0001a"));
        await HalfCloseAsync(grpc, "");

        using var probe = await ConnectAsync(_port, _files, isHttp2: false);
        await probe.SendAsync("GET /version HTTP/1.1\r\nHost: a\r\n\r\nGET /health HTTP/1.0\r\n\r\n");
        Has("\"health\":\"true\"", await HalfCloseAsync(probe, isTls ? Version : ""));
        Assert.Empty(Refusals(cluster));
    }

    [Fact]
    public async Task A_write_canceled_by_a_half_close_gets_no_response_and_its_body_is_not_taken_for_a_request()
    {
        const string Body = "GET /b HTTP/1.1\r\nHost: a\r\n\r\n";
        var requests = 0;
        using var logs = new RecordingLoggers();
        var running = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var app = await ListenAsync(logs, async http =>
        {
            requests++;
            running.TrySetResult();
            await Task.Delay(Timeout.Infinite, http.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        });
        using var client = await ConnectAsync(_port, _files, isHttp2: false);
        await client.SendAsync($"PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: {Body.Length}\r\n\r\n{Body}");
        await running.Task.WaitAsync(TestNode.Patience, TestContext.Current.CancellationToken);

        Assert.Empty(await HalfCloseAsync(client, ""));
        await app.StopAsync(TestContext.Current.CancellationToken);
        Assert.Equal(1, requests);
    }

    [Fact]
    public async Task An_idle_connection_is_probed_and_has_no_time_limit()
    {
        using var logs = new RecordingLoggers();
        await using var app = await ListenAsync(logs, http =>
        {
            var socket = http.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
            var isOn = socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive) is not 0;
            var idle = socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime);
            return http.Response.WriteAsync($"{isOn} {idle} {http.Connection.RemoteIpAddress}", http.RequestAborted);
        });

        Has($"True 30 {IPAddress.Loopback}", await SendAsync("GET / HTTP/1.0"));
        var limits = app.Services.GetRequiredService<IOptions<KestrelServerOptions>>().Value.Limits;
        Assert.True(limits.KeepAliveTimeout > TimeSpan.FromDays(365));
        Assert.Equal(ConnectionLimits.PingDelay, limits.Http2.KeepAlivePingDelay);
    }

    [Fact]
    public async Task An_idle_connection_outlives_the_ticks_of_the_web_servers_timer()
    {
        using var logs = new RecordingLoggers();
        using var ticks = new SemaphoreSlim(0);
        await using var app = await ListenAsync(logs, http =>
        {
            http.Features.GetRequiredFeature<IConnectionHeartbeatFeature>().OnHeartbeat(_ => ticks.Release(), ticks);
            return http.Response.WriteAsync("served", http.RequestAborted);
        });
        using var client = await ConnectAsync(_port, _files, isHttp2: true);
        Assert.Equal("served", await client.RequestAsync(Get("a")));
        for (var i = 0; i < 4; i++)
        {
            Assert.True(await ticks.WaitAsync(TestNode.Patience, TestContext.Current.CancellationToken));
        }

        Assert.Equal("served", await client.RequestAsync(Get("a")));
    }

    public void Dispose() => _certificates.Dispose();

    private static void Has(string part, string? text) => Assert.Contains(part, text, StringComparison.Ordinal);

    private static string Get(string authority, string scheme = "http", string path = "/version") =>
        Field(":method", "GET") + Field(":scheme", scheme) + Field(":path", path) + Field(":authority", authority);

    private static IEnumerable<string> Refusals(TestCluster cluster) => cluster.Logs.Messages.Where(line =>
        line.Contains("Refused", StringComparison.Ordinal) || line.StartsWith("Error", StringComparison.Ordinal));

    private static async Task<string> HalfCloseAsync(RawClient client, string after)
    {
        Has(after, await client.ReadAsync(text => text.EndsWith(after, StringComparison.Ordinal)));
        client.Socket.Shutdown(SocketShutdown.Send);
        return await client.ReadAsync();
    }

    private async Task<string> SendAsync(string head)
    {
        using var client = await ConnectAsync(_port, _files, isHttp2: false);
        await client.SendAsync($"{head}\r\nConnection: close\r\n\r\n");
        return await client.ReadAsync();
    }

    /// <summary>No client can force the race that leaves the mark, so the test sets it.</summary>
    [Fact]
    public async Task A_reused_http2_stream_responds_although_a_late_window_update_marked_it_as_queued()
    {
        using var logs = new RecordingLoggers();
        var writers = new ConcurrentStack<object>();
        await using var app = await ListenAsync(logs, http =>
        {
            writers.Push(http.Features.GetType().GetProperty("Output")?.GetValue(http.Features) ?? "");
            return http.Response.WriteAsync("sent", http.RequestAborted);
        });
        using var client = new HttpClient
        {
            BaseAddress = new Uri($"http://127.0.0.1:{_port}"),
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Timeout = TestNode.Patience,
        };

        await Wait.UntilAsync("a reused stream", TestNode.Patience, async () =>
        {
            Assert.Equal("sent", await client.GetStringAsync("/", TestContext.Current.CancellationToken));
            var writer = writers.First();
            var mark = writer.GetType().GetField("_isScheduled", BindingFlags.Instance | BindingFlags.NonPublic);
            Assert.NotNull(mark);
            mark.SetValue(writer, true);
            return writers.Skip(1).Contains(writer);
        });
    }

    private async Task<TestCluster> StartAsync(bool isTls)
    {
        var cluster = new TestCluster(1, isTls ? _certificates : null);
        (_port, _files) = (cluster.ClientPort(1), isTls ? _certificates.Issue("raw") : null);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        return cluster;
    }

    private async Task<WebApplication> ListenAsync(
        RecordingLoggers logs, RequestDelegate respond, int budgetBytes = 1 << 30)
    {
        var budget = new ConnectionBudget(
            new Budget.TestBudget(hasAuth: false, bytesMax: budgetBytes).Budget, new(() => null, _ => false, 0));
        var app = Listeners.BuildClients([new Uri("http://127.0.0.1:0")], LiveCredentials.None, budget, logs);
        app.Run(respond);
        await app.StartAsync(TestContext.Current.CancellationToken);
        _port = Listeners.UrlsOf(app)[0].Port;
        return app;
    }
}

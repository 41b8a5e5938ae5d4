using System.Net;
using System.Net.WebSockets;
using System.Text;
using Google.Protobuf;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Protocol.Etcd;
using Kvorum.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Kvorum.Embedding.Tests;

/// <summary>The node's interfaces on the ports of its program.</summary>
public sealed class MappedRouteTests
{
    [Theory]
    [InlineData("/kvorum", "")]
    [InlineData("/admin/store", "")]
    [InlineData("/", "")]
    [InlineData("/kvorum", "/shop")]
    public async Task The_nodes_routes_answer_below_the_prefix_and_the_programs_own_beside_it(
        string prefix, string pathBase)
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, map: app =>
        {
            app.UsePathBase(pathBase);
            app.UseRouting();
            app.MapKvorum(prefix).AllowAnonymous();
            app.MapGet("/stock/{item}", (string item) => $"{item}: 3");
        });
        var root = pathBase + prefix.TrimEnd('/');

        Assert.Equal((204, ""), await programs.SendAsync(HttpMethod.Put, 1, $"{root}/v1/kv/a%2Fb//c", "red"));
        Assert.Equal((200, "red"), await programs.GetAsync(1, $"{root}/v1/kv/a/b%2F/c"));
        Assert.Equal((200, "ok\n"), await programs.GetAsync(1, $"{root}/readyz"));
        Assert.Contains("kvorum_", (await programs.GetAsync(1, $"{root}/metrics")).Body, StringComparison.Ordinal);
        Assert.Contains("\"count\":\"1\"", (await programs.SendAsync(
            HttpMethod.Post, 1, $"{root}/v3/kv/range", """{"key":"YS9iLy9j"}""")).Body, StringComparison.Ordinal);
        Assert.Contains("\"ok\":true", (await programs.GetAsync(1, $"{root}/")).Body, StringComparison.Ordinal);
        Assert.Equal((200, "tea: 3"), await programs.GetAsync(1, $"{pathBase}/stock/tea"));
    }

    [Theory]
    [InlineData("/kvorum", "kvorum/")]
    [InlineData("/admin/store", "store/")]
    public async Task A_browser_gets_the_dashboard_below_the_prefix(string prefix, string withSlash)
    {
        await using var programs = new ProgramSet(1);
        var app = await programs.StartAsync(1, map: mapped => mapped.MapKvorum(prefix).AllowAnonymous());
        var root = app.Urls.First() + prefix;
        using var browser = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false });
        browser.DefaultRequestHeaders.Accept.ParseAdd("text/html");

        using var redirect = await browser.GetAsync(new Uri(root), Until.Cancel);
        Assert.Equal(withSlash, redirect.Headers.Location?.OriginalString);
        var page = await browser.GetStringAsync(new Uri(root + "/"), Until.Cancel);
        Assert.Contains("\"./dashboard/app.js\"", page, StringComparison.Ordinal);
        Assert.Equal(200, (await programs.GetAsync(1, $"{prefix}/dashboard/app.js")).Status);
        var told = await programs.GetAsync(1, $"{prefix}/dashboard/info");
        Assert.Contains("\"node\":\"p1\"", told.Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_program_decides_who_may_come_to_the_nodes_routes()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, map: app => app.MapKvorum().RequireHost("store.internal"));

        Assert.Equal(404, (await programs.GetAsync(1, "/kvorum/v1/kv")).Status);
    }

    [Fact]
    public async Task Etcds_clients_use_an_http_2_port_of_the_program()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2));
        builder.AddKvorum(options => programs.Configure(1, options));
        await using var app = builder.Build();
        app.MapKvorum().AllowAnonymous();
        await programs.StartAsync(1, app);

        await PutAndGetAsync(new Uri(app.Urls.Single()));
    }

    [Fact]
    public async Task Etcds_clients_use_the_nodes_own_port_without_settings_of_the_program()
    {
        await using var programs = new ProgramSet(1);
        var port = FreePorts.Block(1);
        await programs.StartAsync(
            1, options => options.ClientUrls.Add(new Uri($"http://127.0.0.1:{port}")), map: _ => { });

        await PutAndGetAsync(new Uri($"http://127.0.0.1:{port}"));
        using var http = new HttpClient();
        Assert.Equal(
            "red", await http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/v1/kv/colour"), Until.Cancel));
    }

    [Fact]
    public async Task A_page_watches_through_the_prefix_over_a_web_socket()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1);
        using var socket = new ClientWebSocket();
        var url = programs.App(1).Urls.First().Replace("http:", "ws:", StringComparison.Ordinal) + "/kvorum/v3/watch";
        await socket.ConnectAsync(new Uri(url), Until.Cancel);

        await socket.SendAsync(
            """{"create_request":{"key":"YQ=="}}"""u8.ToArray(), WebSocketMessageType.Text, true, Until.Cancel);
        var answer = new byte[1024];
        var received = await socket.ReceiveAsync(answer, Until.Cancel);

        Assert.Contains(
            "\"created\":true", Encoding.UTF8.GetString(answer, 0, received.Count), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stream_of_a_client_does_not_hold_up_the_programs_end()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1);
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Post, programs.App(1).Urls.First() + "/kvorum/v3/watch")
        {
            Content = new StringContent("""{"create_request":{"key":"YQ=="}}"""),
        };
        using var watch = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Until.Cancel);

        var host = programs.App(1).Services.GetRequiredService<IOptions<HostOptions>>().Value;
        host.ShutdownTimeout = Timeout.InfiniteTimeSpan;

        await programs.StopAsync(1).WaitAsync(Wait.Usual, Until.Cancel);
    }

    [Theory]
    [InlineData("kvorum")]
    [InlineData("/a//b")]
    [InlineData("/{key}")]
    public async Task A_prefix_that_is_no_path_is_refused(string prefix)
    {
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum();
        await using var app = builder.Build();

        var error = Assert.Throws<ArgumentException>(() => app.MapKvorum(prefix));
        Assert.StartsWith(
            $"Prefix: expected a path like /kvorum, found \"{prefix}\".", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Routes_without_a_node_are_refused_with_what_to_do()
    {
        await using var app = ProgramSet.NewBuilder().Build();

        var error = Assert.Throws<InvalidOperationException>(() => app.MapKvorum());
        Assert.Contains("Call builder.AddKvorum(…) first", error.Message, StringComparison.Ordinal);
    }

    private static async Task PutAndGetAsync(Uri server)
    {
        var (key, value) = (ByteString.CopyFromUtf8("colour"), ByteString.CopyFromUtf8("red"));
        await EtcdCalls.CallAsync(
            server, "/etcdserverpb.KV/Put", new PutRequest { Key = key, Value = value }, PutResponse.Parser);
        var found = await EtcdCalls.CallAsync(
            server, "/etcdserverpb.KV/Range", new RangeRequest { Key = key }, RangeResponse.Parser);
        Assert.Equal(value, Assert.Single(found.Kvs).Value);
    }
}

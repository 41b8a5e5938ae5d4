using System.Buffers.Binary;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>The listeners that etcd's flags describe.</summary>
public sealed class ListenerSettingsTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_kind_of_url_serves_only_its_part()
    {
        await using var cluster = new TestCluster(1);
        var port = new ClientPortOptions
        {
            HttpUrls = [new("http://127.0.0.1:0")],
            MetricsUrls = [new("http://127.0.0.1:0")],
            AllowedHosts = ["127.0.0.1"],
        };
        var server = await cluster.StartAsync(cluster.Options(1) with { ClientPort = port });
        await cluster.GetUntilAsync(1, "/readyz", 200);
        var (client, http) = (Assert.Single(server.ClientUrls), server.BoundUrls(port.HttpUrls)[0]);
        var metrics = server.BoundUrls(port.MetricsUrls)[0];
        const string Grpc = "/etcdserverpb.Maintenance/Status";
        (Uri Url, string Path, string? Host, int Status)[] cases =
        [
            (metrics, "/metrics", "any", 200), (metrics, "/health?serializable=true", null, 200),
            (metrics, "/livez", null, 200), (metrics, "/readyz", null, 200), (metrics, "/v1/members", null, 404),
            (metrics, "/", null, 404), (metrics, Grpc, null, 404), (metrics, "/v3/maintenance/status", null, 404),
            (http, "/v1/members", null, 200), (http, "/v3/maintenance/status", null, 200), (http, Grpc, null, 404),
            (http, "/v1/members", "other", 421), (client, "/v1/members", "other", 421), (client, Grpc, "other", 200),
        ];
        foreach (var one in cases)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(one.Url, one.Path));
            request.Headers.Host = one.Host;
            if (one.Path == Grpc)
            {
                (request.Version, request.VersionPolicy) =
                    (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact);
                request.Content = new ByteArrayContent(new byte[5]);
                request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
            }

            request.Content ??= one.Path.StartsWith("/v3", StringComparison.Ordinal) ? new StringContent("{}") : null;
            request.Method = request.Content is null ? HttpMethod.Get : HttpMethod.Post;
            using var response = await cluster.Http.SendAsync(request, Cancel);
            Assert.Equal(one, one with { Status = (int)response.StatusCode });
        }
    }

    [Fact]
    public async Task A_port_that_is_listed_with_both_schemes_serves_both_and_tls_still_demands_a_certificate()
    {
        using var certificates = new Security.TestCertificates();
        await using var cluster = new TestCluster(2, certificates);
        foreach (var options in (ServerOptions[])[cluster.Options(1), cluster.Options(2)])
        {
            await cluster.StartAsync(options with
            {
                ListenClientUrls = Both(options.ListenClientUrls[0]),
                ListenPeerUrls = Both(options.ListenPeerUrls[0]),
            });
        }

        await cluster.GetUntilAsync(1, "/readyz", 200);
        foreach (var url in Both(cluster.Url(1, "/")))
        {
            using var grpc = new Etcd.EtcdClient(url, TlsClient.Open(certificates.Issue("grpc")));
            await grpc.PutAsync("a", url.Scheme);
            Assert.Equal(url.Scheme, await cluster.Http.GetStringAsync(new Uri(url, "/v1/kv/a"), Cancel));
        }

        using var anonymous = new HttpClient(new SocketsHttpHandler
        {
            SslOptions = TlsClient.Open(new TlsFiles { TrustedCaPath = certificates.RootPath }),
        });
        await Assert.ThrowsAsync<HttpRequestException>(() => anonymous.GetAsync(cluster.Url(1, "/version"), Cancel));

        static Uri[] Both(Uri url) => [new UriBuilder(url) { Scheme = "http" }.Uri, url, url];
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_stream_limit_is_announced_and_a_client_that_ignores_pings_is_disconnected()
    {
        const byte Settings = 4, Ping = 6;
        await using var cluster = new TestCluster(1);
        var second = TimeSpan.FromSeconds(1);
        var port = new ClientPortOptions { StreamsMax = 7, PingDelay = second, PingTimeout = second };
        await cluster.StartAsync(cluster.Options(1) with { ClientPort = port });
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, cluster.ClientPort(1), Cancel);
        byte[] preface = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, Settings, 0, 0, 0, 0, 0];
        await client.GetStream().WriteAsync(preface, Cancel);
        using var received = new MemoryStream();
        await Record.ExceptionAsync(() => client.GetStream().CopyToAsync(received, Cancel)).AsTask()
            .WaitAsync(TestNode.Patience, Cancel); // It ends with a FIN or a reset.

        var frames = new List<(byte Type, byte[] Body)>();
        for (var rest = received.ToArray(); rest.Length > 0; rest = rest[(9 + frames[^1].Body.Length)..])
        {
            frames.Add((rest[3], rest[9..(9 + (BinaryPrimitives.ReadInt32BigEndian(rest) >> 8))]));
        }

        Assert.Contains([0, 3, 0, 0, 0, 7], frames.First(frame => frame.Type == Settings).Body.Chunk(6));
        Assert.Contains(frames, frame => frame.Type == Ping);
    }

    [Fact]
    public async Task Clients_and_peers_use_unix_sockets_and_only_a_stale_socket_file_is_replaced()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs Linux's short paths for socket files.");
        await using var cluster = new TestCluster(2);
        var directory = Path.GetDirectoryName(cluster.Options(1).DataPath);
        Uri UrlOf(string name) => SocketUrl.ParseUnix($"unix://{directory}/{name}");
        ServerOptions Options(int node) => cluster.Options(node) with
        {
            ListenClientUrls = [UrlOf($"client{node}")],
            AdvertiseClientUrls = [UrlOf($"client{node}")],
            ListenPeerUrls = [UrlOf($"peer{node}")],
            InitialCluster = [new("n1", UrlOf("peer1")), new("n2", UrlOf("peer2"))],
        };

        await File.WriteAllTextAsync($"{directory}/client1", "precious", Cancel);
        await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(Options(1)));
        Assert.Equal("precious", await File.ReadAllTextAsync($"{directory}/client1", Cancel));
        var (stale, address) = SocketUrl.ForDialing(UrlOf("stale"));
        using (stale)
        {
            stale.Bind(address);
            File.Move($"{directory}/stale", $"{directory}/client1", overwrite: true);
        }

        await cluster.StartAsync(Options(1));
        await cluster.StartAsync(Options(2) with { ListenClientUrls = [cluster.Url(2, "")] });
        await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync(Options(1)));
        await cluster.GetUntilAsync(2, "/readyz", 200);
        using var http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = async (_, cancel) =>
            {
                var (socket, endpoint) = SocketUrl.ForDialing(UrlOf("client1"));
                await socket.ConnectAsync(endpoint, cancel);
                return new NetworkStream(socket, ownsSocket: true);
            },
        });
        var members = await http.GetStringAsync(new Uri("http://localhost/v1/members"), Cancel);
        Assert.Contains($"unix://{directory}/peer2", members, StringComparison.Ordinal);
    }
}

using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kvorum.Client;
using Kvorum.RocksDb;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests;

/// <summary>Fills every row of the manual's memory table on one node of three, and keeps them full together.</summary>
[Trait("Campaign", "sample")]
[Collection(nameof(KillTests))] // Kestrel closes a connection whose frames it reads five seconds late.
public sealed class FullMemoryTests : IDisposable
{
    private const int MiB = 1 << 20;

    private static readonly byte[] Large = RandomBytes(MiB);

    private readonly TestCertificates _authority = new();
    private readonly List<IdleClient> _clients = [];
    private readonly HttpClient _http = new() { Timeout = 4 * Wait.Usual };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <summary>The state is live data, or else history that gives way. KVORUM_LONG=1 asks for all.</summary>
    public static IEnumerable<ITheoryDataRow> Cases => Campaign.IsLong
        ? new MatrixTheoryData<int, string, bool>([256, 1024], ["memory", "rocksdb"], [true, false])
        : new TheoryData<int, string, bool> { { 256, "memory", true }, { 256, "memory", false } };

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task A_node_survives_with_every_row_full(int containerMiB, string engine, bool isLive)
    {
        Assert.SkipWhen(engine == "rocksdb" && RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        var heapBytes = (long)containerMiB * MiB * 3 / 4;
        using var cluster = Start(heapBytes, engine);
        try
        {
            var node = await cluster.LeaderAsync();

            // The limits are for the native program. The JIT build gets what it needs while empty on top.
            var jitMiB = File.Exists($"{KvorumProcess.Binary}.dll") ? await ResidentKiBAsync(node) / 1024 : 0;
            await FillStateAsync(node, keys: isLive ? (int)(heapBytes / 2 * 7 / 8 / MiB) : 4, heapBytes);
            await FillResultsAsync(node);
            await FillConnectionsAsync(node);
            Assert.InRange(_clients.Count, (heapBytes - (64 * MiB)) / 6 / 2 / (56 * 1024), 20_000);

            // The buffers for one peer fill, and so do the clients' sockets, because nobody reads the events.
            var follower = await cluster.FollowerAsync();
            follower.Pause();
            var peakMiB = await PeakMiBAsync(node, FillRequestsAsync(node, heapBytes));
            follower.Continue();

            _clients.ForEach(client => client.Dispose());
            await Wait.UntilAsync("a write", 4 * Wait.Usual, async () =>
            {
                Assert.All(cluster.Nodes, one => Assert.True(one.IsRunning));
                return (await node.SendAsync(HttpMethod.Delete, "/v1/kv/k0")).Status is 200 or 204 or 404;
            });
            await cluster.ConvergeAsync(Wait.Usual * (containerMiB / 256)); // The follower may need all data again.
            Assert.DoesNotContain("OutOfMemory", cluster.Logs(), StringComparison.Ordinal);
            Assert.InRange(peakMiB, 1, containerMiB + jitMiB);
            TestContext.Current.TestOutputHelper?.WriteLine($"{_clients.Count} clients, at most {peakMiB} MiB");
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
    }

    public void Dispose()
    {
        _clients.ForEach(client => client.Dispose());
        _http.Dispose();
        _authority.Dispose();
    }

    private static byte[] RandomBytes(int count)
    {
        var bytes = new byte[count];
        new Random(1).NextBytes(bytes);
        return bytes;
    }

    /// <summary>The peak of resident memory during the work, without mapped files: the kernel can drop those.</summary>
    private static async Task<long> PeakMiBAsync(ClusterNode node, Task work)
    {
        var peakKiB = 0L;
        while (await Task.WhenAny(work, Task.Delay(20, Cancel)) != work && node.IsRunning)
        {
            peakKiB = Math.Max(peakKiB, await ResidentKiBAsync(node));
        }

        await work;
        return peakKiB / 1024;
    }

    private static async Task<long> ResidentKiBAsync(ClusterNode node)
    {
        var status = await File.ReadAllTextAsync($"/proc/{node.Process.Pid}/status", Cancel);
        return long.Parse(status.Split("RssAnon:")[1].Split("kB")[0], null);
    }

    private static async Task<long> MetricAsync(ClusterNode node, string name)
    {
        var page = await Wait.ForAsync("the metrics", Wait.Usual, async () =>
            await node.SendAsync(HttpMethod.Get, "/metrics") is (200, var body) ? body : null);
        return long.Parse(page.Split($"\n{name} ")[1].Split('\n')[0], null);
    }

    private static Task<long> RefusalsAsync(ClusterNode node, string resource) =>
        MetricAsync(node, $"kvorum_load_refusals_total{{resource=\"{resource}\"}}");

    /// <summary>Each node serves TLS beside plain HTTP, on one port.</summary>
    private Cluster Start(long heapBytes, string engine)
    {
        var files = _authority.Issue("node");
        var cluster = new Cluster(3, dataDirOf: null,
        [
            $"--engine={engine}", "--election-timeout=5s", $"--cert-file={files.CertificatePath}",
            $"--key-file={files.KeyPath}", IdleClient.NoPings,
        ]);
        foreach (var node in cluster.Nodes)
        {
            var arguments = node.Arguments.ToArray();
            arguments[Array.IndexOf(arguments, "--listen-client-urls") + 1] += $",https{node.ClientUrl[4..]}";
            node.CommandLine = [KvorumProcess.Binary, .. arguments];
            node.Environment = new()
            {
                ["DOTNET_GCHeapHardLimit"] = $"0x{heapBytes:x}",
                ["DOTNET_GCTotalPhysicalMemory"] = $"0x{heapBytes / 3 * 4:x}",
            };
            node.Start();
        }

        return cluster;
    }

    private async Task FillStateAsync(ClusterNode node, int keys, long heapBytes)
    {
        for (var i = 0; i < heapBytes / 2 / MiB; i++)
        {
            Assert.Equal(204, await SendAsync(node, HttpMethod.Put, $"/v1/kv/k{i % keys}", Large));
        }
    }

    /// <summary>Each write stores its result of 60 kB, for a retry.</summary>
    private async Task FillResultsAsync(ClusterNode node)
    {
        await node.PutAsync("result", new string('r', 60_000));
        var txn = """{"then":[{"put":{"key":"a","value":""}},{"get":{"key":"result"}}]}"""u8.ToArray();
        var status = 200;
        for (var i = 0; status == 200; i++)
        {
            status = await SendAsync(node, HttpMethod.Post, "/v1/txn", txn, idempotencyKey: $"{i}");
        }

        Assert.Equal((429, 1), (status, await RefusalsAsync(node, "retries")));
    }

    private async Task FillConnectionsAsync(ClusterNode node)
    {
        using var admin = new KvorumClient(
            new KvorumClientOptions { Endpoints = [new Uri(node.ClientUrl)], Timeout = Wait.Usual });
        var lease = await admin.GrantFixedLeaseAsync(TimeSpan.FromHours(1), cancellationToken: Cancel);
        using var root = X509CertificateLoader.LoadCertificateFromFile(_authority.RootPath);
        var tls = new SslClientAuthenticationOptions
        {
            TargetHost = "127.0.0.1",
            ApplicationProtocols = [SslApplicationProtocol.Http2],
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
                CustomTrustStore = { root },
            },
        };
        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            while (_clients.Count < 20_000)
            {
                _clients.Add(await IdleClient.ConnectAsync(new Uri(node.ClientUrl), lease, tls, Cancel));
            }
        });
        Assert.NotEqual(0, await RefusalsAsync(node, "connections"));
    }

    /// <summary>Large writes and reads, and small writes from every client at once.</summary>
    private async Task FillRequestsAsync(ClusterNode node, long heapBytes)
    {
        var callers = Enumerable.Range(0, 24).Select(async caller =>
        {
            for (var i = 0; i < heapBytes / MiB / 48; i++)
            {
                await SendAsync(node, HttpMethod.Put, $"/v1/kv/k{caller % 4}", Large);
                await SendAsync(node, HttpMethod.Get, $"/v1/kv/k{caller % 4}");
                await SendAsync(node, HttpMethod.Put, $"/v1/kv/{IdleClient.Key}", Large[..1_500]);
            }
        }).ToArray();

        // A node that gets no CPU time for a moment finds all the requests at once.
        node.Pause();
        var writers = _clients.Select(client => client.SendPutsAsync(count: 2, valueBytes: 8_000, Cancel)).ToArray();
        node.Continue();
        await Task.WhenAll(callers);
        await Task.WhenAll(writers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // Some are closed.

        Assert.NotEqual(0, await RefusalsAsync(node, "requests")
            + await MetricAsync(node, "kvorum_load_waits_total{resource=\"requests\"}"));
    }

    /// <returns>The status; 0 if the node closed the connection.</returns>
    private async Task<int> SendAsync(
        ClusterNode node, HttpMethod method, string path, byte[]? body = null, string? idempotencyKey = null)
    {
        using var request = new HttpRequestMessage(method, node.ClientUrl + path);
        request.Content = body is null ? null : new ByteArrayContent(body);
        if (idempotencyKey is not null)
        {
            request.Headers.Add("Idempotency-Key", idempotencyKey);
            request.Content?.Headers.ContentType = new("application/json", Encoding.UTF8.WebName);
        }

        try
        {
            using var response = await _http.SendAsync(request, Cancel);
            return (int)response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return 0;
        }
    }
}

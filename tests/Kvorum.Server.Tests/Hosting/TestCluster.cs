using Kvorum.Node;
using Kvorum.Server.Hosting;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>
/// Real servers in this process: real ports on loopback, real files in a directory that is deleted at the end.
/// </summary>
internal sealed class TestCluster : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-server-");
    private readonly Dictionary<ulong, int> _peerPorts;
    private readonly Dictionary<ulong, int> _clientPorts;

    private readonly TestCertificates? _certificates;

    /// <param name="certificates">With them everything speaks TLS, and everybody must show a certificate.</param>
    public TestCluster(int nodes, TestCertificates? certificates = null)
    {
        ClusterLimitAttribute.Enter();
        _certificates = certificates;
        var handler = new SocketsHttpHandler();
        if (certificates is not null)
        {
            handler.SslOptions = TlsClient.Open(certificates.Issue("client"));
        }

        Http = new HttpClient(handler) { Timeout = TestNode.Patience };
        var ports = TestNode.FreePorts(2 * nodes);
        _peerPorts = ports.Where(pair => pair.Key <= (ulong)nodes).ToDictionary();
        _clientPorts = ports.Where(pair => pair.Key > (ulong)nodes)
            .ToDictionary(pair => pair.Key - (ulong)nodes, pair => pair.Value);
    }

    public RecordingLoggers Logs { get; } = new();

    public HttpClient Http { get; }

    public List<KvorumServer> Servers { get; } = [];

    public int ClientPort(int node) => _clientPorts[(ulong)node];

    public int PeerPort(int node) => _peerPorts[(ulong)node];

    public ServerOptions Options(int node) => new()
    {
        Name = $"n{node}",
        DataPath = Path.Combine(_directory.FullName, $"n{node}"),
        ListenClientUrls = [Url(node, "")],
        AdvertiseClientUrls = [Url(node, "")],
        ListenPeerUrls = [PeerUrl(PeerPort(node))],
        InitialCluster =
        [
            .. _peerPorts.Select(pair =>
                new ClusterMember($"n{pair.Key}", PeerUrl(pair.Value))),
        ],
        ClientTls = _certificates?.Issue($"n{node}") ?? new TlsFiles(),
        PeerTls = _certificates?.Issue($"n{node}-peer") ?? new TlsFiles(),
        HeartbeatInterval = TimeSpan.FromMilliseconds(50),
        ElectionTimeout = TimeSpan.FromMilliseconds(500),
        FirstNodeWait = TimeSpan.Zero,
        Node = ServerOptions.Defaults.Node with
        {
            HasStableLeadership = TestLeadership.IsStable,
            WalSegmentBytes = 8 * 1024 * 1024,
        },
    };

    private string Scheme => _certificates is null ? "http" : "https";

    public async Task<KvorumServer> StartAsync(ServerOptions options)
    {
        var server = await KvorumServer.StartAsync(options, Logs, TestContext.Current.CancellationToken);
        lock (Servers)
        {
            Servers.Add(server);
        }

        return server;
    }

    /// <summary>Waits until the nodes that have not stopped have <see cref="Settled"/>.</summary>
    public Task SettledAsync() =>
        Servers.Select(server => server.Node).Where(node => !node.Stopped.IsCompleted).SettledAsync();

    public async Task LeadAsync(KvorumNode node)
    {
        await SettledAsync();
        if (node.Status.Role is not NodeRole.Leader)
        {
            await node.TransferLeadershipAsync(node.Status.Node, Wait.Usual, TestContext.Current.CancellationToken);
            await SettledAsync();
        }
    }

    public async Task StartAllAsync()
    {
        for (var node = 1; node <= _peerPorts.Count; node++)
        {
            await StartAsync(Options(node));
        }

        await SettledAsync();
    }

    public Uri Url(int node, string path) => new($"{Scheme}://127.0.0.1:{ClientPort(node)}{path}");

    private Uri PeerUrl(int port) => new($"{Scheme}://127.0.0.1:{port}");

    public async Task<(int Status, string Body)> GetAsync(int node, string path)
    {
        using var response = await Http.GetAsync(Url(node, path), TestContext.Current.CancellationToken);
        var body = await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        return ((int)response.StatusCode, body);
    }

    /// <summary>
    /// Asks again until the node answers with <paramref name="status"/>; each question waits in the node itself.
    /// </summary>
    public Task<string> GetUntilAsync(int node, string path, int status) =>
        GetUntilAsync(node, path, (found, _) => found == status);

    /// <summary>Asks again until the answer is as it should be.</summary>
    public Task<string> GetUntilAsync(int node, string path, Func<string, bool> isRight) =>
        GetUntilAsync(node, path, (found, body) => found == 200 && isRight(body));

    /// <summary>Asks again until status and answer are as they should be.</summary>
    public async Task<string> GetUntilAsync(int node, string path, Func<int, string, bool> isRight)
    {
        var asked = TimeProvider.System.GetTimestamp();
        while (true)
        {
            var (found, body) = await GetAsync(node, path);
            if (isRight(found, body))
            {
                return body;
            }

            if (TimeProvider.System.GetElapsedTime(asked) > TestNode.Patience)
            {
                throw new TimeoutException($"{path} answers {found}: {body}");
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in Servers)
        {
            await server.DisposeAsync();
        }

        Http.Dispose();
        Logs.Dispose();
        _directory.Delete(recursive: true);
    }
}

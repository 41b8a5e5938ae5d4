using Kvorum.Client;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests.Kubernetes;

/// <summary>Three node processes that demand certificates from clients and peers.</summary>
internal sealed class TlsStore : IDisposable
{
    private readonly TestCertificates _authority = new("Store CA");
    private readonly TemporaryDirectory _directory = new();
    private readonly int _firstPort = FreePorts.Block(6);
    private readonly KvorumProcess[] _nodes;
    private readonly HttpClient _http;
    private readonly string[] _flags;

    /// <param name="flags">More flags of every node.</param>
    public TlsStore(params string[] flags)
    {
        ClusterLimitAttribute.Enter();
        _flags = flags;
        var client = _authority.Issue("kube-apiserver-etcd-client", purposes: TestCertificates.ForClients);
        Urls = [.. Enumerable.Range(0, 3).Select(node => $"https://127.0.0.1:{_firstPort + node}")];
        ApiServerFlags =
        [
            $"--etcd-cafile={_authority.RootPath}", $"--etcd-certfile={client.CertificatePath}",
            $"--etcd-keyfile={client.KeyPath}",
        ];
        _http = new HttpClient(new SocketsHttpHandler { UseProxy = false, SslOptions = TlsClient.Open(client) });
        Client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [.. Urls.Select(url => new Uri(url))],
            Tls = TlsClient.Open(client),
            Timeout = Wait.Usual,
        });
        _nodes = [Start(0), Start(1), Start(2)];
    }

    public string[] Urls { get; }

    public string[] ApiServerFlags { get; }

    public KvorumClient Client { get; }

    public string Logs => string.Join("\n---\n", _nodes.Select(node => node.Errors));

    /// <returns>Its number.</returns>
    public async Task<int> KillLeaderAsync()
    {
        var leader = -1;
        await Wait.UntilAsync("a leader", Wait.Usual, async () =>
        {
            var states = await Task.WhenAll(Urls.Select(url => _http.GetStringAsync(new Uri(url))));
            leader = Array.FindIndex(states, state => NodeState.Parse(state) is { IsLeader: true });
            return leader >= 0;
        });
        _nodes[leader].Kill();
        return leader;
    }

    public void Restart(int node)
    {
        _nodes[node].Dispose();
        _nodes[node] = Start(node);
    }

    /// <summary>Waits until every node serves linearizable reads.</summary>
    public Task ReadyAsync(TimeSpan limit) => Task.WhenAll(Urls.Select(url => Wait.UntilAsync(
        $"{url} to be ready", limit,
        async () => await Record.ExceptionAsync(() => _http.GetStringAsync(new Uri($"{url}/readyz"))) is null)));

    public void Dispose()
    {
        Client.Dispose();
        _http.Dispose();
        Array.ForEach(_nodes, node => node.Dispose());
        _directory.Dispose();
        _authority.Dispose();
    }

    private string PeerUrl(int node) => $"https://127.0.0.1:{_firstPort + 3 + node}";

    private KvorumProcess Start(int node)
    {
        var own = _authority.Issue($"n{node}");
        return KvorumProcess.Start(
        [
            "serve", "--exit-when-stdin-closes", $"--name=n{node}", $"--data-dir={_directory.At($"n{node}")}",
            $"--listen-client-urls={Urls[node]}", $"--listen-peer-urls={PeerUrl(node)}",
            $"--initial-cluster=n0={PeerUrl(0)},n1={PeerUrl(1)},n2={PeerUrl(2)}", "--wal-segment-bytes=4MiB",
            $"--cert-file={own.CertificatePath}", $"--key-file={own.KeyPath}", "--client-cert-auth",
            $"--trusted-ca-file={own.TrustedCaPath}", $"--peer-trusted-ca-file={own.TrustedCaPath}",
            $"--peer-cert-file={own.CertificatePath}", $"--peer-key-file={own.KeyPath}", "--peer-client-cert-auth",
            .. _flags,
        ]);
    }
}

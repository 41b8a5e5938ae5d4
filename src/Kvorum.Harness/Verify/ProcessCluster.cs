using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Kvorum.Client;
using Kvorum.Commands;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Up;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;

namespace Kvorum.Harness.Verify;

/// <summary>The node processes under test, and clients for them.</summary>
internal sealed class ProcessCluster : IAsyncDisposable
{
    public const int Size = 3;

    /// <summary>The heap limit of a node in a 1 GiB container.</summary>
    public const long HeapBytes = 768L << 20;

    private const int PortCount = 1 + (2 * Size);

    private readonly VerifySettings _settings;
    private readonly Socket _reservation;
    private readonly string _token = $"verify-{Guid.NewGuid():N}";
    private readonly ConcurrentDictionary<LocalNode, Task> _unexpectedExits = [];

    public ProcessCluster(VerifySettings settings, string directory)
    {
        _settings = settings;
        (_reservation, var port) = ReservePorts(settings.Port);
        Directory.CreateDirectory(directory);
        Nodes = [.. Enumerable.Range(0, Size).Select(i => LocalNode.At(directory, $"n{i + 1}", port + 1 + (2 * i)))];
        Client = new KvorumClient(UrlsOf(Nodes));
        Pinned = Nodes.ToDictionary(node => node, node => new KvorumClient(UrlsOf([node])));
    }

    public IReadOnlyList<LocalNode> Nodes { get; }

    /// <summary>A client that fails over between all nodes.</summary>
    public KvorumClient Client { get; }

    /// <summary>Clients that use only one node.</summary>
    public IReadOnlyDictionary<LocalNode, KvorumClient> Pinned { get; }

    public HttpClient Http { get; } =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(8) };

    public static string UrlsOf(IEnumerable<LocalNode> nodes) =>
        string.Join(',', nodes.Select(node => LocalNode.UrlText(node.ClientUrl)));

    /// <param name="program">The executable to run; null for this program.</param>
    public void Start(LocalNode node, string? program = null, long heapBytes = HeapBytes, bool joins = false)
    {
        var members = string.Join(',', Nodes.Select(peer => $"{peer.Name}={LocalNode.UrlText(peer.PeerUrl)}"));
        string[] membership = joins
            ? ["--join", UrlsOf(Nodes.Except([node]))]
            : ["--initial-cluster", members, "--initial-cluster-token", _token];

        // Small sizes make snapshots, segment rotation and flushes frequent.
        node.Command =
        [
            .. program is null ? ProgramPath.ThisProgram() : [program], "serve", "--lab", .. membership,
            "--name", node.Name, "--data-dir", node.DataDir, "--engine", EngineChoice.NameOf(_settings.Engine),
            "--listen-client-urls", UrlsOf([node]), "--listen-peer-urls", LocalNode.UrlText(node.PeerUrl),
            "--snapshot-log-bytes", "256KiB", "--trailing-entries", "100", "--wal-segment-bytes", "2MiB",
            .. _settings.Engine is EngineKind.RocksDb ? ["--engine-buffer-bytes", "2MiB"] : Array.Empty<string>(),
        ];
        node.Start(environment =>
        {
            // Drop inherited settings, which may refer to a production cluster or mirror.
            environment.Remove("KVORUM_CONFIG_FILE");
            foreach (var setting in ServeSettingsTable.All)
            {
                environment.Remove(setting.Variable);
            }

            environment["DOTNET_GCHeapHardLimit"] = $"0x{heapBytes:x}";
        });
        _unexpectedExits[node] = node.Exited;
    }

    public void ExpectExit(LocalNode node)
    {
        ThrowIfCrashed();
        _unexpectedExits.TryRemove(node, out _);
    }

    public void ThrowIfCrashed()
    {
        if (_unexpectedExits.FirstOrDefault(exit => exit.Value.IsCompleted).Key is { } node)
        {
            throw Crash(node);
        }
    }

    public async Task StopAsync(LocalNode node, bool isGraceful, CancellationToken cancel)
    {
        ExpectExit(node);
        (isGraceful ? (Action)node.Terminate : node.Kill)();
        await Eventually.TrueAsync($"{node.Name} to exit", () => !node.IsRunning, cancel);
        if (isGraceful && node.ExitDescription != LocalNode.DescribeExit(0))
        {
            throw Crash(node);
        }
    }

    /// <summary>Waits until every node accepts a write and all are voters.</summary>
    public async Task WaitUntilServingAsync(CancellationToken cancel)
    {
        foreach (var (node, client) in Pinned)
        {
            await Eventually.GetAsync(
                $"{node.Name} to rejoin the quorum", () => StatusAsync(node, cancel), cancel,
                status => status is { HasQuorum: true, MayVote: true });
            await Eventually.GetAsync(
                $"{node.Name} to accept a write", () => client.PutAsync("probe", node.Name, null, cancel), cancel);
        }

        await Eventually.GetAsync(
            $"{Size} voters", () => Client.ListMembersAsync(null, cancel), cancel,
            members => members.Count(member => !member.IsLearner) == Size);
    }

    public async Task<NodeReport> StatusAsync(LocalNode node, CancellationToken cancel) =>
        NodeReport.Parse(node.ClientUrl, await Http.GetByteArrayAsync(node.ClientUrl, cancel));

    /// <summary>
    /// Retries a request until it succeeds or returns <paramref name="ifRepeated"/>, the status which means that it has
    /// already taken effect.
    /// </summary>
    public Task SendAsync(
        LocalNode node, HttpMethod method, string path, string? json, CancellationToken cancel,
        HttpStatusCode? ifRepeated = null) => Eventually.GetAsync($"{method} {path} on {node.Name}", async () =>
    {
        using var request = new HttpRequestMessage(method, new Uri(node.ClientUrl, path));
        request.Content = json is null ? null : new StringContent(json, Encoding.UTF8, "application/json");
        using var response = await Http.SendAsync(request, cancel);
        var body = await response.Content.ReadAsStringAsync(cancel);
        return response.IsSuccessStatusCode || response.StatusCode == ifRepeated
            ? body
            : throw new HttpRequestException(body);
    }, cancel);

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        Http.Dispose();
        foreach (var (node, client) in Pinned)
        {
            client.Dispose();
            node.Kill();
            await node.Exited;
            node.Dispose();
        }

        _reservation.Dispose();
    }

    private static AnomalyException Crash(LocalNode node) =>
        new("crash", $"{node.Name} exited ({node.ExitDescription}):\n{string.Join('\n', node.LogTail.TakeLast(5))}");

    /// <summary>
    /// Finds a block of free ports that starts at a multiple of 10. The returned socket keeps the first port bound, so
    /// that concurrent runs do not take the block while one of this run's nodes is down.
    /// </summary>
    private static (Socket Reservation, int Port) ReservePorts(int first)
    {
        for (var port = (first + 9) / 10 * 10; port + PortCount <= IPEndPoint.MaxPort; port += 10)
        {
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            try
            {
                socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
                socket.Listen();
                if (Enumerable.Range(port + 1, PortCount - 1)
                    .All(next => PortOwner.DescribeIfBusy(new Uri($"http://127.0.0.1:{next}")) is null))
                {
                    return (socket, port);
                }
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.AddressAlreadyInUse
                or SocketError.AccessDenied)
            {
                // Try the next block. Windows reports AccessDenied for port ranges that it has reserved, for example
                // for Hyper-V.
            }

            socket.Dispose();
        }

        throw new UsageException($"--port: expected {PortCount} consecutive free ports from {first} on, found none.");
    }
}

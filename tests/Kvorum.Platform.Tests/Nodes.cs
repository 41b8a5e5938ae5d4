using Kvorum.Client;

namespace Kvorum.Platform.Tests;

/// <summary>The 'serve' processes of a cluster, with sizes that make snapshots and log truncation frequent.</summary>
internal sealed class Nodes : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly KvorumProcess?[] _processes;
    private readonly string _engine;
    private readonly int _port;
    private readonly Dictionary<string, string> _acknowledged = [];

    public Nodes(int count, string engine)
    {
        (_processes, _engine, _port) = (new KvorumProcess?[count], engine, FreePorts.Block(2 * count));
        Client = new KvorumClient(string.Join(',', All.Select(UrlOf)));
    }

    public static HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false });

    public KvorumClient Client { get; }

    public IEnumerable<int> All => Enumerable.Range(0, _processes.Length);

    private string Logs => string.Join("\n\n", _processes.Select(process => process?.Errors));

    /// <summary>The body of a successful response; null for any other outcome.</summary>
    public static async Task<string?> TryGetAsync(string url)
    {
        try
        {
            return await Http.GetStringAsync(new Uri(url));
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public string UrlOf(int node) => $"http://127.0.0.1:{_port + (2 * node)}";

    /// <summary>With a space and letters outside every single code page.</summary>
    public string At(string name) => _directory.At($"ž ж {name}");

    public string DataOf(int node) => At($"n{node}");

    public string[] IdentityFlags(Build build, int node) =>
    [
        "--name", $"n{node}", "--data-dir", build.PathOf(DataOf(node)),
        "--initial-advertise-peer-urls", PeerUrlOf(node),
        "--initial-cluster", string.Join(',', All.Select(member => $"n{member}={PeerUrlOf(member)}")),
    ];

    public string[] Command(Build build, int node) =>
    [
        "serve", .. IdentityFlags(build, node), "--engine", _engine,
        "--listen-client-urls", UrlOf(node), "--listen-peer-urls", PeerUrlOf(node),
        "--snapshot-log-bytes", "256KiB", "--trailing-entries", "10", "--wal-segment-bytes", "2MiB",
        .. _engine is "rocksdb" ? ["--engine-buffer-bytes", "1MiB"] : Array.Empty<string>(),
    ];

    public void Start(Build build, int node, params string[] flags)
    {
        _processes[node]?.Dispose();
        _processes[node] = build.Start([.. Command(build, node), .. flags, "--exit-when-stdin-closes"]);
    }

    public void Kill(int node)
    {
        Assert.False(_processes[node]?.HasExited, Logs);
        _processes[node]?.Dispose();
        _processes[node] = null;
    }

    public async Task StopAsync(int node)
    {
        using var process = _processes[node] ?? throw new InvalidOperationException($"n{node} is not running.");
        _processes[node] = null;
        await process.FeedAsync([]);
        Assert.True(await process.WaitForExitAsync(Build.Patience) == 0, process.Errors);
    }

    public async Task<int> LeaderAsync()
    {
        var leader = -1;
        await UntilAsync("a leader", async () =>
        {
            foreach (var node in All.Where(node => _processes[node] is not null))
            {
                var metrics = await TryGetAsync($"{UrlOf(node)}/metrics") ?? "";
                leader = metrics.Contains("\netcd_server_is_leader 1", StringComparison.Ordinal) ? node : leader;
            }

            return leader >= 0;
        });
        return leader;
    }

    /// <summary>Writes new keys over gRPC, each until it is acknowledged. One call at a time.</summary>
    public async Task WriteAsync(int count, int valueBytes)
    {
        for (var i = 0; i < count; i++)
        {
            var key = $"k/{_acknowledged.Count}";
            var value = key.PadRight(valueBytes, '.');
            await UntilAsync($"a write of {key}", async () => await Client.PutAsync(key, value) is var _);
            _acknowledged[key] = value;
        }
    }

    /// <summary>The node serves exactly the acknowledged writes.</summary>
    public async Task AssertCompleteAsync(int node)
    {
        using var client = new KvorumClient(UrlOf(node));
        Dictionary<string, string> found = [];
        await UntilAsync($"a read from n{node}", async () =>
        {
            found.Clear();
            await foreach (var item in client.ScanAsync(KeyRange.Prefix("k/")))
            {
                found[item.Key.ToString()] = item.Value.ToString();
            }

            return true;
        });
        Assert.NotEmpty(found);
        Assert.Empty(_acknowledged.Except(found).Concat(found.Except(_acknowledged)).Select(pair => pair.Key));
    }

    /// <summary>Repeats a request that fails, as long as no node ends by itself.</summary>
    public async Task UntilAsync(string what, Func<Task<bool>> holds)
    {
        try
        {
            await Wait.UntilAsync(what, Build.Patience, async () =>
            {
                Assert.False(_processes.Any(process => process is { HasExited: true }), Logs);
                try
                {
                    return await holds();
                }
                catch (KvorumClientException)
                {
                    return false;
                }
            });
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}\n{Logs}", e);
        }
    }

    public void Dispose()
    {
        Client.Dispose();
        Array.ForEach(_processes, process => process?.Dispose());
        _directory.Dispose();
    }

    private string PeerUrlOf(int node) => $"http://127.0.0.1:{_port + (2 * node) + 1}";
}

using Kvorum.Client;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kvorum.Embedding.Tests.Running;

/// <summary>Web programs in this process, each with a node of one cluster: p1, p2 and so on.</summary>
internal sealed class ProgramSet : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-embedding-");
    private readonly int[] _peerPorts;
    private readonly Dictionary<int, WebApplication> _running = [];
    private readonly HttpClient _http = new() { Timeout = Until.Patience };

    public ProgramSet(int programs)
    {
        ClusterLimitAttribute.Enter();
        _peerPorts = [.. Enumerable.Range(FreePorts.Block(programs), programs)];
    }

    public string DataPath => _directory.FullName;

    public IEnumerable<int> Running => _running.Keys;

    public Uri PeerUrl(int program) => new($"http://127.0.0.1:{_peerPorts[program - 1]}");

    public GatedKvorum Kvorum(int program) => (GatedKvorum)_running[program].Services.GetRequiredService<IKvorum>();

    public KvorumClient Client(int program) => _running[program].Services.GetRequiredService<KvorumClient>();

    /// <summary>The client, once the new cluster has reached the newest cluster version.</summary>
    public async Task<KvorumClient> FinalizedClientAsync(int program)
    {
        await Until.TrueAsync(
            "the cluster version is raised", () => Kvorum(program).Status.ClusterVersion >= ClusterVersion.Unattended);
        return Client(program);
    }

    public WebApplication App(int program) => _running[program];

    /// <summary>What every program of the set has in common.</summary>
    public void Configure(int program, KvorumOptions options)
    {
        options.Name = $"p{program}";
        options.DataPath = Path.Combine(DataPath, options.Name);
        options.HeartbeatInterval = TimeSpan.FromMilliseconds(50);
        options.ElectionTimeout = TimeSpan.FromMilliseconds(500);
        options.FirstNodeWait = TimeSpan.Zero;
        options.HasStableLeadership = TestLeadership.IsStable;
        options.WalSegmentBytes = 8 * 1024 * 1024;
        for (var member = 1; member <= _peerPorts.Length; member++)
        {
            options.Members[$"p{member}"] = PeerUrl(member);
        }
    }

    /// <summary>A program that listens on a free port and logs nothing; not built yet.</summary>
    public static WebApplicationBuilder NewBuilder(string? environment = null)
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = environment });
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        return builder;
    }

    public async Task<WebApplication> StartAsync(
        int program, Action<KvorumOptions>? options = null, Action<WebApplication>? map = null)
    {
        var builder = NewBuilder();
        builder.AddKvorum(chosen =>
        {
            Configure(program, chosen);
            options?.Invoke(chosen);
        });
        var app = builder.Build();
        (map ?? (mapped => mapped.MapKvorum().AllowAnonymous()))(app);
        await StartAsync(program, app);
        return app;
    }

    public async Task StartAsync(int program, WebApplication app)
    {
        try
        {
            await app.StartAsync(Until.Cancel);
            _running.Add(program, app);
        }
        catch
        {
            await app.DisposeAsync();
            throw;
        }
    }

    public async Task StartAllAsync()
    {
        for (var program = 1; program <= _peerPorts.Length; program++)
        {
            await StartAsync(program);
        }

        await Running.Select(Kvorum).SettledAsync();
    }

    public async Task StopAsync(int program)
    {
        _running.Remove(program, out var app);
        await app!.StopAsync(Until.Cancel); // Asked for by a number that runs.
        await app.DisposeAsync();
    }

    /// <summary>The program whose node all running ones follow.</summary>
    public async Task<int> LeaderAsync()
    {
        var leader = 0;
        await Until.TrueAsync("one of the programs leads", () =>
        {
            leader = _running.Keys.FirstOrDefault(program => Kvorum(program).Status.Role is NodeRole.Leader);
            return leader != 0
                && _running.Keys.All(program => Kvorum(program).Status.Leader == Kvorum(leader).Status.Node);
        });
        return leader;
    }

    public async Task<(int Status, string Body)> SendAsync(
        HttpMethod method, int program, string path, string? body = null)
    {
        using var request = new HttpRequestMessage(method, App(program).Urls.First() + path);
        request.Content = body is null ? null : new StringContent(body);
        using var response = await _http.SendAsync(request, Until.Cancel);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync(Until.Cancel));
    }

    public Task<(int Status, string Body)> GetAsync(int program, string path) =>
        SendAsync(HttpMethod.Get, program, path);

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_running.Keys.ToArray().Select(StopAsync));
        _http.Dispose();
        _directory.Delete(recursive: true);
    }
}

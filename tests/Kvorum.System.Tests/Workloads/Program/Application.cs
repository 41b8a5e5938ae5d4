using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>A workload's access to its node: a user who may read and write one prefix, and root.</summary>
internal sealed class Application(Uri node) : IDisposable
{
    public const string Prefix = "shop/";

    private const string User = "app";
    private const string Root = "root";
    private const string Password = "workload";

    /// <summary>So long that a busy machine causes no timeout in the client.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan MonitorInterval = TimeSpan.FromMilliseconds(500);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = node };

    public ClientFailures Failures { get; } = new();

    public KvorumClient Connect() => ConnectAs(User);

    public KvorumClient ConnectAsRoot() => ConnectAs(Root);

    /// <summary>Adds the users to a new node, and starts root's monitor.</summary>
    public async Task StartAsync()
    {
        await EnableAuthenticationAsync();
        var login = await PostAsync("auth/authenticate", new { name = Root, password = Password });
        _http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", $"{login?["token"]}");
        await PostAsync("maintenance/status", new { });
        _ = MonitorAsync();
    }

    public void Dispose() => _http.Dispose();

    private KvorumClient ConnectAs(string user) => new(new KvorumClientOptions
    {
        Endpoints = [node],
        Timeout = Patience,
        PingInterval = Patience,
        Loggers = Failures,
        User = user,
        Password = Password,
    });

    private async Task EnableAuthenticationAsync()
    {
        var key = Encoding.UTF8.GetBytes(Prefix);
        byte[] end = [.. key[..^1], (byte)(key[^1] + 1)];
        var perm = new { permType = "READWRITE", key, range_end = end };
        await PostAsync("auth/user/add", new { name = User, password = Password });
        await PostAsync("auth/role/add", new { name = User });
        await PostAsync("auth/role/grant", new { name = User, perm });
        await PostAsync("auth/user/grant", new { user = User, role = User });
        await PostAsync("auth/user/add", new { name = Root, password = Password });
        await PostAsync("auth/user/grant", new { user = Root, role = Root });
        await PostAsync("auth/enable", new { });
    }

    private async Task MonitorAsync()
    {
        using var timer = new PeriodicTimer(MonitorInterval);
        while (await timer.WaitForNextTickAsync())
        {
            try
            {
                await PostAsync("maintenance/status", new { });
            }
            catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
            {
                Failures.Add($"The monitor failed: {e.Message}");
            }
        }
    }

    private async Task<JsonNode?> PostAsync(string call, object body)
    {
        using var response = await _http.PostAsJsonAsync($"/v3/{call}", body);
        var text = await response.Content.ReadAsStringAsync();
        return response.IsSuccessStatusCode ? JsonNode.Parse(text) : throw new HttpRequestException($"{call}: {text}");
    }
}

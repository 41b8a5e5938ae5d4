using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Server.Tests.Auth;

/// <summary>A cluster with authentication on: root, and alice, who may read and write app/.</summary>
internal sealed class SecuredCluster(TestCluster nodes, Func<ServerOptions, ServerOptions> change) : IAsyncDisposable
{
    public static readonly string Root = Basic("root");
    public static readonly string Alice = Basic("alice");

    public TestCluster Nodes { get; } = nodes;

    public TestClock Time { get; } = new() { IsRunning = true };

    public static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public static string PasswordOf(string user) => $"pässword:of-{user}";

    public static string Basic(string user, string? password = null) =>
        "Basic " + Base64($"{user}:{password ?? PasswordOf(user)}");

    public static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    public static async Task<SecuredCluster> StartAsync(
        int count = 1, Func<ServerOptions, ServerOptions>? change = null, bool enables = true,
        TestCertificates? certificates = null)
    {
        var cluster = new SecuredCluster(new TestCluster(count, certificates), change ?? (options => options));
        await cluster.StartAllAsync(count);
        await cluster.AddUserAsync("root", "root");
        await cluster.AdminAsync("role/add", new { name = "app" });
        await cluster.GrantAsync("READWRITE", "app/", "app0");
        await cluster.AddUserAsync("alice", "app");
        if (enables)
        {
            await cluster.AdminAsync("enable", new { });
        }

        return cluster;
    }

    public async Task StartAllAsync(int count)
    {
        foreach (var node in Enumerable.Range(1, count))
        {
            await StartNodeAsync(node);
        }

        foreach (var node in Enumerable.Range(1, count))
        {
            await Nodes.GetUntilAsync(node, "/readyz", 200);
        }

        await Nodes.SettledAsync();
    }

    public async Task StartNodeAsync(int node)
    {
        var usual = Nodes.Options(node);
        var hasTls = usual.PeerTls.TrustedCaPath is not null;
        var options = change(usual with
        {
            Auth = new AuthOptions { BcryptCost = 4 },

            // Both ports have one CA, so authentication needs allowed names.
            PeerTls = usual.PeerTls with { AllowedHostnames = hasTls ? ["127.0.0.1"] : [] },
        });
        Nodes.Servers.Add(await KvorumServer.StartAsync(options, Nodes.Logs, Time, Cancel));
    }

    public async Task AddUserAsync(string name, string role)
    {
        await AdminAsync("user/add", new { name, password = PasswordOf(name) });
        await AdminAsync("user/grant", new { user = name, role });
    }

    public Task GrantAsync(string permType, string key, string end = "") => AdminAsync(
        "role/grant", new { name = "app", perm = new { permType, key = Base64(key), range_end = Base64(end) } });

    public Task RevokeAppAsync() =>
        AdminAsync("role/revoke", new { role = "app", key = Base64("app/"), range_end = Base64("app0") });

    public Task<JsonNode?> AdminAsync(string call, object body) => OkAsync(Root, $"POST /v3/auth/{call}", body);

    public async Task<string> LogInAsync(string name, string route = "/v3/auth/authenticate") =>
        $"{(await OkAsync(null, $"POST {route}", new { name, password = PasswordOf(name) }))?["token"]}";

    public async Task<JsonNode?> OkAsync(string? caller, string line, object? body = null, int node = 1)
    {
        var (status, text) = await AskAsync(caller, line, body, node);
        Assert.True(status < 300, $"{line}: {status} {text}");
        return text.Length > 0 ? JsonNode.Parse(text) : null;
    }

    public async Task<int> StatusAsync(string? caller, string line, object? body = null, int node = 1)
    {
        using var response = await SendAsync(caller, line, body, node);
        return (int)response.StatusCode;
    }

    public async Task<(int Status, string Text)> AskAsync(
        string? caller, string line, object? body = null, int node = 1, params (string, string?)[] headers)
    {
        using var response = await SendAsync(caller, line, body, node, headers);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync(Cancel));
    }

    /// <param name="line">The method and the path.</param>
    public async Task<HttpResponseMessage> SendAsync(
        string? caller, string line, object? body = null, int node = 1, params (string, string?)[] headers)
    {
        using var request = new HttpRequestMessage(new(line.Split(' ')[0]), Nodes.Url(node, line.Split(' ')[1]));
        request.Content =
            body is null ? null : new StringContent(JsonSerializer.Serialize(body), null, "application/json");
        foreach (var (name, value) in headers.Append(("Authorization", caller)).Where(one => one.Item2 is not null))
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return await Nodes.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancel);
    }

    public ValueTask DisposeAsync() => Nodes.DisposeAsync();
}

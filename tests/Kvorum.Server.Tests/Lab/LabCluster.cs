using System.Text;
using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Hosting;
using Kvorum.Server.Lab;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Lab;

/// <summary>Servers with a lab, and short ways to break them and to look at what follows.</summary>
internal sealed class LabCluster : IAsyncDisposable
{
    /// <summary>So long a request waits for a leader or a quorum.</summary>
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);

    private readonly TestCluster _cluster;

    private LabCluster(int nodes) => _cluster = new TestCluster(nodes);

    public IReadOnlyList<KvorumServer> Servers => _cluster.Servers;

    public RecordingLoggers Logs => _cluster.Logs;

    public static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <summary>A cluster that has a leader which everybody knows.</summary>
    public static async Task<LabCluster> StartAsync(
        int nodes = 3, LabOptions? lab = null, Func<ServerOptions, ServerOptions>? change = null)
    {
        var cluster = new LabCluster(nodes);
        for (var node = 1; node <= nodes; node++)
        {
            await cluster.StartNodeAsync(node, lab, change);
        }

        for (var node = 1; node <= nodes; node++)
        {
            await cluster.ReadyAsync(node);

            // A lab waits only briefly for a node that has not responded to it yet, and then goes on without it.
            await cluster._cluster.GetUntilAsync(
                node, "/lab/status", body => !body.Contains("\"up\":false", StringComparison.Ordinal));
        }

        await cluster._cluster.SettledAsync();
        return cluster;
    }

    /// <summary>n1 leads, and only n2 acts on its silence. From then on, a stall causes no election.</summary>
    public static async Task<LabCluster> StartWithImpatientFollowerAsync()
    {
        var cluster = await StartAsync(change: options =>
            options.WithNode(node => node with { HasStableLeadership = options.Name != "n2" }));
        await cluster._cluster.LeadAsync(cluster.Servers[0].Node);
        return cluster;
    }

    public Task ReadyAsync(int node) => _cluster.GetUntilAsync(node, "/readyz", 200);

    public Task<KvorumServer> StartNodeAsync(
        int node, LabOptions? lab = null, Func<ServerOptions, ServerOptions>? change = null)
    {
        var options = _cluster.Options(node).With(lab ?? new LabOptions()) with { RequestTimeout = RequestTimeout };
        return _cluster.StartAsync(change?.Invoke(options) ?? options);
    }

    public NodeStatus StatusOf(int node) => Servers[node - 1].Node.Status;

    public async Task<int> LeaderAsync()
    {
        await WaitAsync("a leader", () => Servers.Any(server => server.Node.Status.Role is NodeRole.Leader));
        return Servers.ToList().FindIndex(server => server.Node.Status.Role is NodeRole.Leader) + 1;
    }

    /// <summary>Looks again until it is so.</summary>
    public static Task WaitAsync(string what, Func<bool> isSo) =>
        Wait.UntilAsync(what, TestNode.Patience, isSo);

    public async Task<HttpResponseMessage> SendAsync(
        int node, string method, string path, string? json = null, params (string Name, string Value)[] headers)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), _cluster.Url(node, path));
        if (json is not null)
        {
            request.Content = new StringContent(json, Encoding.UTF8, "application/json");
        }

        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return await _cluster.Http.SendAsync(request, Cancel);
    }

    /// <summary>Asks the lab of a node, which must do it.</summary>
    public async Task<JsonElement> LabAsync(int node, string method, string path, string? json = null)
    {
        using var answer = await SendAsync(node, method, "/lab" + path, json);
        var text = await answer.Content.ReadAsStringAsync(Cancel);
        Assert.True(answer.IsSuccessStatusCode, $"{method} {path} {json}: {(int)answer.StatusCode} {text}");
        return JsonElement.Parse(text);
    }

    public Task<JsonElement> BreakAsync(string json, int at = 1) => LabAsync(at, "POST", "/faults", json);

    public Task<JsonElement> HealAsync(int at = 1) => LabAsync(at, "POST", "/heal");

    /// <summary>Writes a key on a node; its status is the answer.</summary>
    public async Task<int> PutAsync(int node, string key, string value)
    {
        using var request = new HttpRequestMessage(HttpMethod.Put, _cluster.Url(node, "/v1/kv/" + key));
        request.Content = new StringContent(value);
        using var answer = await _cluster.Http.SendAsync(request, Cancel);
        return (int)answer.StatusCode;
    }

    /// <summary>Asks again while there is no leader; the write takes effect once.</summary>
    public async Task PutUntilDoneAsync(int node, string key, string value)
    {
        var asked = TimeProvider.System.GetTimestamp();
        while (await PutAsync(node, key, value) is >= 300 and var status)
        {
            Assert.True(TimeProvider.System.GetElapsedTime(asked) < TestNode.Patience, $"PUT {key} answers {status}.");
        }
    }

    public async Task<string?> ReadAsync(int node, string key)
    {
        var (status, body) = await _cluster.GetAsync(node, "/v1/kv/" + key);
        return status == 200 ? body : null;
    }

    /// <summary>The text of all events of a kind that a node recorded.</summary>
    public string[] EventsOf(int node, string kind)
    {
        var lines = new System.Buffers.ArrayBufferWriter<byte>();
        var recording = Servers[node - 1].Context.Recording;
        for (var after = 0L; recording.Read(after, lines, Recording.ReadBytesMax) is var last && last != after;)
        {
            after = last;
        }

        return [.. Encoding.UTF8.GetString(lines.WrittenSpan).Split('\n')
            .Where(line => line.Contains($"\"k\":\"{kind}\"", StringComparison.Ordinal))];
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();
}

using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Harness.Report;

/// <summary>The outcome of a write, as far as its client knows.</summary>
internal enum WriteOutcome
{
    /// <summary>The node confirmed the write.</summary>
    Acknowledged,

    /// <summary>The write definitely had no effect.</summary>
    Refused,

    /// <summary>The write was sent, and may or may not have taken effect.</summary>
    Unknown,
}

/// <summary>The response to a write.</summary>
/// <param name="Reason">The error message; empty if the write was acknowledged.</param>
internal readonly record struct WriteResponse(WriteOutcome Outcome, string Reason);

/// <summary>Sends requests to individual nodes of the cluster under test, without failover.</summary>
internal sealed class TestCluster(KvorumClient client, IReadOnlyDictionary<string, Uri> urls)
{
    /// <summary>The client's timeout, which exceeds a node's default request timeout of 5 s.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan SeeMax = TimeSpan.FromMilliseconds(500);

    private const int NotFoundStatus = 404;

    /// <summary>The node names, sorted.</summary>
    public IReadOnlyList<string> Names { get; } = [.. urls.Keys.Order(StringComparer.Ordinal)];

    /// <summary>Fetches a node's status from <c>GET /</c>.</summary>
    public Task<NodeReport> SeeAsync(string node, CancellationToken cancel) =>
        NodeStatusQuery.AskAsync(client, urls[node], SeeMax, cancel);

    /// <summary>Fetches a node's <c>GET /admin/status</c>.</summary>
    /// <exception cref="TrialEndedException">The request failed.</exception>
    public async Task<AdminStatus> StatusAsync(string node, CancellationToken cancel)
    {
        var attempt = await SendAsync(node, HttpMethod.Get, "/admin/status", null, null, cancel).ConfigureAwait(false);
        return attempt.Response is { IsSuccess: true } response
            ? AdminStatus.Parse(response.Text)
            : throw new TrialEndedException($"GET /admin/status of {node}", attempt.Problem);
    }

    /// <summary>Sets a key to a list with one item.</summary>
    public Task<WriteResponse> PutAsync(string node, string key, string value, CancellationToken cancel) =>
        WriteAsync(node, key, "PUT", new JsonArray((JsonNode)value), idempotencyKey: null, cancel);

    /// <summary>Appends an item to the list stored under a key.</summary>
    /// <param name="idempotencyKey">An optional key with which a retried write takes effect only once.</param>
    public Task<WriteResponse> AppendAsync(
        string node, string key, string item, string? idempotencyKey, CancellationToken cancel) =>
        WriteAsync(node, key, "APPEND", item, idempotencyKey, cancel);

    /// <summary>Reads the list stored under a key; null if the key does not exist.</summary>
    /// <param name="isLocal">Whether to read the node's local state, without a quorum.</param>
    /// <exception cref="TrialEndedException">The read failed.</exception>
    public async Task<IReadOnlyList<string>?> ReadAsync(string node, string key, bool isLocal, CancellationToken cancel)
    {
        var path = $"/v1/kv/{Uri.EscapeDataString(key)}{(isLocal ? "?consistency=local" : "")}";
        var attempt = await SendAsync(node, HttpMethod.Get, path, null, null, cancel).ConfigureAwait(false);
        return attempt.Response switch
        {
            { Status: NotFoundStatus } => null,
            { IsSuccess: true } response => ListIn(response.Body),
            _ => throw new TrialEndedException(
                $"a read of {key} on {node}", attempt.Problem),
        };
    }

    /// <summary>Deletes the experiments' keys, on a best-effort basis.</summary>
    public async Task ForgetAsync(string prefix, CancellationToken cancel)
    {
        var step = new JsonObject { ["delete"] = new JsonObject { ["prefix"] = prefix } };
        var body = new JsonObject { ["then"] = new JsonArray(step) };
        await SendAsync(Names[0], HttpMethod.Post, "/v1/txn", body, null, cancel).ConfigureAwait(false);
    }

    private static string[] ListIn(byte[] value)
    {
        using var document = JsonDocument.Parse(value);
        return [.. document.RootElement.EnumerateArray().Select(item => item.GetString() ?? "")];
    }

    private async Task<WriteResponse> WriteAsync(
        string node, string key, string type, JsonNode value, string? idempotencyKey, CancellationToken cancel)
    {
        var body = new JsonObject { ["type"] = type, ["value"] = value };
        var path = $"/keys/{Uri.EscapeDataString(key)}";
        var attempt = await SendAsync(node, HttpMethod.Post, path, body, idempotencyKey, cancel).ConfigureAwait(false);
        return attempt switch
        {
            { Response: { IsSuccess: true } } => new WriteResponse(WriteOutcome.Acknowledged, ""),
            { Outcome: not AttemptOutcome.Unknown } => new WriteResponse(WriteOutcome.Refused, attempt.Problem),
            _ => new WriteResponse(WriteOutcome.Unknown, attempt.Problem),
        };
    }

    private Task<Attempt<RestResponse>> SendAsync(
        string node, HttpMethod method, string path, JsonNode? body, string? idempotencyKey, CancellationToken cancel)
    {
        var call = new RestRequest(method, path, body) { IdempotencyKey = idempotencyKey };
        return client.SendToAsync(urls[node], call, ResponseTimeout, cancel);
    }
}

using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Doctor;

namespace Kvorum.Harness.Report;

/// <summary>What became of a write, as far as its client knows.</summary>
internal enum WriteOutcome
{
    /// <summary>The node said that it is done.</summary>
    Acknowledged,

    /// <summary>It had no effect, for sure.</summary>
    Refused,

    /// <summary>It was sent, and nobody says what became of it.</summary>
    Unknown,
}

/// <summary>The answer to a write.</summary>
/// <param name="Reason">In the node's own words; empty when it was acknowledged.</param>
internal readonly record struct WriteAnswer(WriteOutcome Outcome, string Reason);

/// <summary>The nodes under test, asked one by one: nothing here goes to another node by itself.</summary>
internal sealed class TestCluster(KvorumClient client, IReadOnlyDictionary<string, Uri> urls)
{
    /// <summary>More than a node takes to give up a request (request-timeout, 5 s unless set otherwise).</summary>
    public static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan SeeMax = TimeSpan.FromMilliseconds(500);

    private const int NotFoundStatus = 404;

    /// <summary>In order.</summary>
    public IReadOnlyList<string> Names { get; } = [.. urls.Keys.Order(StringComparer.Ordinal)];

    /// <summary>What a node says of itself at <c>GET /</c>.</summary>
    public Task<NodeReport> SeeAsync(string node, CancellationToken cancel) =>
        NodeQuestion.AskAsync(client, urls[node], SeeMax, cancel);

    /// <summary>What a node says at <c>GET /admin/status</c>.</summary>
    /// <exception cref="TrialEndedException">It does not answer.</exception>
    public async Task<AdminStatus> StatusAsync(string node, CancellationToken cancel)
    {
        var attempt = await SendAsync(node, HttpMethod.Get, "/admin/status", null, null, cancel).ConfigureAwait(false);
        return attempt.Answer is { IsSuccess: true } answer
            ? AdminStatus.Parse(answer.Text)
            : throw new TrialEndedException($"GET /admin/status of {node}", attempt.Problem);
    }

    /// <summary>Puts a list of one text under a key.</summary>
    public Task<WriteAnswer> PutAsync(string node, string key, string value, CancellationToken cancel) =>
        WriteAsync(node, key, "PUT", new JsonArray((JsonNode)value), idempotencyKey: null, cancel);

    /// <summary>Adds a text to the list under a key.</summary>
    /// <param name="idempotencyKey">With it the same write can be sent again and takes effect once.</param>
    public Task<WriteAnswer> AppendAsync(
        string node, string key, string item, string? idempotencyKey, CancellationToken cancel) =>
        WriteAsync(node, key, "APPEND", item, idempotencyKey, cancel);

    /// <summary>The list under a key; null when there is none.</summary>
    /// <param name="isLocal">What this node has itself, without asking the others.</param>
    /// <exception cref="TrialEndedException">It cannot be read.</exception>
    public async Task<IReadOnlyList<string>?> ReadAsync(string node, string key, bool isLocal, CancellationToken cancel)
    {
        var path = $"/v1/kv/{Uri.EscapeDataString(key)}{(isLocal ? "?consistency=local" : "")}";
        var attempt = await SendAsync(node, HttpMethod.Get, path, null, null, cancel).ConfigureAwait(false);
        return attempt.Answer switch
        {
            { Status: NotFoundStatus } => null,
            { IsSuccess: true } answer => ListIn(answer.Body),
            _ => throw new TrialEndedException(
                $"a read of {key} on {node}", attempt.Problem),
        };
    }

    /// <summary>Takes away what the experiments wrote, as far as that is possible now.</summary>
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

    private async Task<WriteAnswer> WriteAsync(
        string node, string key, string type, JsonNode value, string? idempotencyKey, CancellationToken cancel)
    {
        var body = new JsonObject { ["type"] = type, ["value"] = value };
        var path = $"/keys/{Uri.EscapeDataString(key)}";
        var attempt = await SendAsync(node, HttpMethod.Post, path, body, idempotencyKey, cancel).ConfigureAwait(false);
        return attempt switch
        {
            { Answer: { IsSuccess: true } } => new WriteAnswer(WriteOutcome.Acknowledged, ""),
            { Outcome: not AttemptOutcome.Unknown } => new WriteAnswer(WriteOutcome.Refused, attempt.Problem),
            _ => new WriteAnswer(WriteOutcome.Unknown, attempt.Problem),
        };
    }

    private Task<Attempt<RestResponse>> SendAsync(
        string node, HttpMethod method, string path, JsonNode? body, string? idempotencyKey, CancellationToken cancel)
    {
        var call = new RestRequest(method, path, body) { IdempotencyKey = idempotencyKey };
        return client.SendToAsync(urls[node], call, AnswerMax, cancel);
    }
}

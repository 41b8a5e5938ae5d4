using System.Net;
using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.Commands.Kubernetes;

/// <summary>A minimal Kubernetes API client that uses this pod's service account and namespace.</summary>
internal sealed class KubernetesApi : IDisposable
{
    private const string Account = "/var/run/secrets/kubernetes.io/serviceaccount";
    private const int ResponseBytesMax = 4 * 1024 * 1024;

    /// <summary>
    /// A phrase from the error that Kubernetes returns when it refuses an eviction because several disruption budgets
    /// cover the pod. That error can be recognized only by its text, because the response is a 500 without a reason
    /// code (pkg/registry/core/pod/storage/eviction.go).
    /// </summary>
    private const string SeveralBudgets = "more than one PodDisruptionBudget";

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(20);

    private readonly HttpClient _http;
    private readonly string _namespace;

    /// <exception cref="UsageException">The program is not running in a pod with a service account.</exception>
    public KubernetesApi()
    {
        if (Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_HOST") is not { Length: > 0 } host
            || !ushort.TryParse(Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_PORT"), out var port)
            || !File.Exists($"{Account}/token"))
        {
            throw new UsageException(
                $"Expected a pod, with KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT and {Account}/token.");
        }

        _namespace = File.ReadAllText($"{Account}/namespace").Trim();
        _http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = AddressRace.OpenAsync,
            SslOptions = KvorumTls.FromFiles($"{Account}/ca.crt"),
        })
        {
            BaseAddress = new UriBuilder(Uri.UriSchemeHttps, host, port).Uri,
            Timeout = RequestTimeout,
            MaxResponseContentBufferSize = ResponseBytesMax,
        };
    }

    /// <summary>
    /// Describes a refused request. If the test of a patch fails, as when another rollout pod was first, Kubernetes
    /// reports only "an error in our request".
    /// </summary>
    public static HttpRequestException Failure(HttpMethod method, string path, HttpStatusCode status, string message) =>
        new(method == HttpMethod.Patch && status is HttpStatusCode.UnprocessableEntity
            && message.Contains("an error in our request", StringComparison.Ordinal)
                ? "The StatefulSet has changed since it was read."
                : $"{method} {path} returned {(int)status}: {message}");

    public Task<JsonNode?> GetStatefulSetAsync(string name, CancellationToken cancel) =>
        SendAsync(HttpMethod.Get, StatefulSetPath(name), body: null, cancel);

    public Task<JsonNode?> GetPodAsync(string name, CancellationToken cancel) =>
        SendAsync(HttpMethod.Get, PodPath(name), body: null, cancel);

    public async Task SetStrategyAsync(JsonNode set, bool isOnDelete, CancellationToken cancel)
    {
        var strategy = UpdateStrategy.Of(isOnDelete);
        if (await ReplaceAsync(set, "/spec/updateStrategy", strategy, cancel).ConfigureAwait(false) is { } changed)
        {
            await DisownAsync(changed, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Removes this program's entry, if there is one, from the StatefulSet's <c>managedFields</c>. Kubernetes adds such
    /// an entry, naming this program as the field manager, whenever this program changes the update strategy.
    /// </summary>
    public Task DisownAsync(JsonNode set, CancellationToken cancel) => UpdateStrategy.Disowned(set) is { } fields
        ? ReplaceAsync(set, "/metadata/managedFields", fields, cancel)
        : Task.CompletedTask;

    public Task DeleteAsync(JsonNode pod, CancellationToken cancel) => SendAsync(
        HttpMethod.Delete, PodPath($"{pod["metadata"]?["name"]}"), new JsonObject { ["preconditions"] = AsSeen(pod) },
        cancel);

    /// <summary>Evicts a pod. Fails if the disruption budget is used up, for example by a drain.</summary>
    public async Task EvictAsync(JsonNode pod, CancellationToken cancel)
    {
        var name = $"{pod["metadata"]?["name"]}";
        var eviction = new JsonObject
        {
            ["apiVersion"] = "policy/v1",
            ["kind"] = "Eviction",
            ["metadata"] = new JsonObject { ["name"] = name },
            // Use the uid as the precondition. The resourceVersion would not match, because an eviction modifies the
            // pod before deleting it.
            ["deleteOptions"] = new JsonObject
            {
                ["preconditions"] = new JsonObject { ["uid"] = $"{pod["metadata"]?["uid"]}" },
            },
        };
        try
        {
            await SendAsync(HttpMethod.Post, $"{PodPath(name)}/eviction", eviction, cancel).ConfigureAwait(false);
        }
        catch (HttpRequestException error) when (error.Message.Contains(SeveralBudgets, StringComparison.Ordinal))
        {
            // Kubernetes refuses to evict a pod that has several disruption budgets, so delete the pod instead.
            // 'kubectl drain' cannot evict such a pod either, and Kubernetes' own rolling update also ignores
            // disruption budgets.
            await DeleteAsync(pod, cancel).ConfigureAwait(false);
        }
    }

    public void Dispose() => _http.Dispose();

    /// <summary>Builds the precondition that an object has not changed since it was read.</summary>
    private static JsonObject AsSeen(JsonNode seen) =>
        new() { ["resourceVersion"] = $"{seen["metadata"]?["resourceVersion"]}" };

    private string StatefulSetPath(string name) => $"/apis/apps/v1/namespaces/{_namespace}/statefulsets/{name}";

    private string PodPath(string name) => $"/api/v1/namespaces/{_namespace}/pods/{name}";

    /// <summary>
    /// Replaces a field of the StatefulSet, provided that its spec has not changed since it was read. The patch detects
    /// a change by testing <c>metadata.generation</c>. It does not test <c>resourceVersion</c>, because that also
    /// changes with every status update.
    /// </summary>
    private Task<JsonNode?> ReplaceAsync(JsonNode set, string field, JsonNode value, CancellationToken cancel)
    {
        var name = $"{set["metadata"]?["name"]}";
        var generation = (long?)set["metadata"]?["generation"];
        var patch = new JsonArray(
            new JsonObject { ["op"] = "test", ["path"] = "/metadata/generation", ["value"] = generation },
            new JsonObject { ["op"] = "replace", ["path"] = field, ["value"] = value });
        return SendAsync(
            HttpMethod.Patch, $"{StatefulSetPath(name)}?fieldManager={UpdateStrategy.FieldManager}", patch, cancel);
    }

    /// <returns>Null if the object does not exist.</returns>
    /// <exception cref="HttpRequestException">The request failed for a reason other than a missing object.</exception>
    private async Task<JsonNode?> SendAsync(HttpMethod method, string path, JsonNode? body, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage(method, path);

        // Read the token for every request, because Kubernetes rotates it.
        var token = await File.ReadAllTextAsync($"{Account}/token", cancel).ConfigureAwait(false);
        request.Headers.Authorization = new("Bearer", token.Trim());
        var type = method == HttpMethod.Patch ? "application/json-patch+json" : "application/json";
        request.Content = body is null ? null : new StringContent(body.ToJsonString(), null, type);
        using var response = await _http.SendAsync(request, cancel).ConfigureAwait(false);
        var text = await response.Content.ReadAsStringAsync(cancel).ConfigureAwait(false);
        var document = response.Content.Headers.ContentType?.MediaType is "application/json"
            ? JsonNode.Parse(text)
            : null;
        return response.StatusCode is HttpStatusCode.NotFound ? null
            : response.IsSuccessStatusCode ? document
            : throw Failure(method, path, response.StatusCode, document?["message"]?.ToString() ?? text);
    }
}

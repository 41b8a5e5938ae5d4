using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;

namespace Kvorum.SystemTests.Procedures;

internal enum ProbeRules
{
    /// <summary>The cluster is being set up and is open.</summary>
    Off,

    /// <summary>The cluster is still open, so a key may be reported missing, but the secret never read.</summary>
    SecretOnly,

    Strict,
}

/// <summary>Reads and writes without credentials on every node, from before the node's process starts.</summary>
/// <param name="isGuarded">Whether users or client certificates are required.</param>
internal sealed class AnonymousProbe(SslClientAuthenticationOptions tls, bool isGuarded) : IAsyncDisposable
{
    public const string Intruder = "intruder";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private readonly HttpClient _http = new(new SocketsHttpHandler { SslOptions = tls, UseProxy = false });
    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<string, Task> _loops = [];
    private readonly ConcurrentDictionary<string, bool> _served = [];
    private int _refusals;

    public ProbeRules Rules { get; set; }

    public void Cover(string url)
    {
        if (isGuarded && !_loops.ContainsKey(url))
        {
            _loops[url] = Task.WhenAll(Requests(url).Select(request => Task.Run(() => RepeatAsync(request))));
        }
    }

    /// <summary>An open cluster must serve the same requests, or their refusal would prove nothing.</summary>
    public async Task CheckAsync(string url)
    {
        await Task.WhenAll(Requests(url).Select(SendAsync));
        Assert.True(isGuarded || _served.Count == Requests(url).Length, $"An open node served only {Served()}.");
        Assert.True(!isGuarded || _served.IsEmpty, $"An anonymous caller was served: {Served()}.");
        Assert.True(!isGuarded || _refusals > 0, "The anonymous probe reached no node.");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_loops.Values);
        _http.Dispose();
        _stop.Dispose();
    }

    private static Request[] Requests(string url) =>
    [
        new(HttpMethod.Get, $"{url}/v1/kv/{Deployment.Secret}?consistency=local", null),
        new(HttpMethod.Post, $"{url}/v3/kv/range", """{"key":"YXBwL3NlY3JldA==","serializable":true}"""),
        new(HttpMethod.Put, $"{url}/v1/kv/{Intruder}", "here"),
    ];

    private string Served() => $"[{string.Join(", ", _served.Keys)}]";

    private async Task RepeatAsync(Request request)
    {
        while (!_stop.IsCancellationRequested)
        {
            // The risky moments are those after a start, until the node refuses for the right reason.
            var isSteady = await SendAsync(request);
            await Task.Delay(isSteady ? 15 * Interval : Interval);
        }
    }

    /// <returns>Whether a node demanded credentials or a certificate.</returns>
    private async Task<bool> SendAsync(Request request)
    {
        var rules = Rules;
        if (rules == ProbeRules.Off || (rules == ProbeRules.SecretOnly && request.Method == HttpMethod.Put))
        {
            return false;
        }

        using var message = new HttpRequestMessage(request.Method, request.Url);
        message.Content = request.Body is null ? null : new StringContent(request.Body);
        try
        {
            using var response = await _http.SendAsync(message, _stop.Token);
            var body = await response.Content.ReadAsStringAsync(_stop.Token);
            var isServed = rules == ProbeRules.Strict
                ? response.IsSuccessStatusCode || response.StatusCode == HttpStatusCode.NotFound
                : body == "classified" || body.Contains("\"kvs\"", StringComparison.Ordinal);
            if (isServed)
            {
                _served[$"{request.Method} {request.Url}: {(int)response.StatusCode}"] = true;
            }

            Interlocked.Increment(ref _refusals);
            return response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            var wasConnected = e is not HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };
            Interlocked.Add(ref _refusals, wasConnected ? 1 : 0);
            return wasConnected;
        }
    }

    private sealed record Request(HttpMethod Method, string Url, string? Body);
}

using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;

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

    private const string GrpcRange = "/etcdserverpb.KV/Range";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private readonly HttpClient _http = new(new SocketsHttpHandler { SslOptions = tls, UseProxy = false });
    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<string, Task> _loops = [];
    private readonly ConcurrentDictionary<string, bool> _served = [];
    private int _responses;

    public ProbeRules Rules { get; set; }

    public void Cover(string url)
    {
        if (isGuarded && !_loops.ContainsKey(url))
        {
            var port = new NodePort(new Uri(url).Port, _stop.Token);
            _loops[url] = Task.WhenAll(Requests(url).Select(request => Task.Run(() => RepeatAsync(request, port))));
        }
    }

    /// <summary>An open cluster must serve the same requests, or their refusal would prove nothing.</summary>
    public async Task CheckAsync(string url)
    {
        Assert.True(!isGuarded || _responses > 0, "The anonymous probe reached no node during the procedure.");
        await Task.WhenAll(Requests(url).Select(SendAsync));
        Assert.True(isGuarded || _served.Count == Requests(url).Length, $"An open node served only {Served()}.");
        Assert.True(!isGuarded || _served.IsEmpty, $"An anonymous caller was served: {Served()}.");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_loops.Values);
        _http.Dispose();
        _stop.Dispose();
    }

    private static Request[] Requests(string url)
    {
        var key = Encoding.UTF8.GetBytes(Deployment.Secret);
        var json = $"\"key\":\"{Convert.ToBase64String(key)}\"";
        byte[] range = [0x0A, (byte)key.Length, .. key, 0x38, 1]; // The key, and "serializable".
        return
        [
            new(HttpMethod.Get, $"{url}/v1/kv/{Deployment.Secret}?consistency=local", Leak: "classified"),
            new(HttpMethod.Put, $"{url}/v1/kv/{Intruder}", "here"u8.ToArray()),
            Json("kv/range", $"{{{json},\"serializable\":true}}") with { Leak = "\"kvs\"" },
            Json("watch", $"{{\"create_request\":{{{json}}}}}") with { Sign = "\"created\":true}" },
            Json("maintenance/snapshot", "{}") with { Sign = "\"blob\"" },
            new(HttpMethod.Post, url + GrpcRange, [0, 0, 0, 0, (byte)range.Length, .. range], "classified", "\n"),
        ];

        Request Json(string path, string body) =>
            new(HttpMethod.Post, $"{url}/v3/{path}", Encoding.UTF8.GetBytes(body));
    }

    private string Served() => $"[{string.Join(", ", _served.Keys)}]";

    private async Task RepeatAsync(Request request, NodePort port)
    {
        while (!_stop.IsCancellationRequested)
        {
            // The risky moments are those after a start, until the node refuses for the right reason.
            await (await SendAsync(request) switch
            {
                Reach.Closed => port.WaitUntilOpenAsync(),
                Reach.Early => Task.Delay(Interval),
                _ => Task.Delay(25 * Interval),
            });
        }
    }

    private async Task<Reach> SendAsync(Request request)
    {
        var rules = Rules;
        if (rules == ProbeRules.Off || (rules == ProbeRules.SecretOnly && request.Leak is null))
        {
            return Reach.Early;
        }

        using var message = request.ToMessage();
        try
        {
            using var response = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, _stop.Token);
            Interlocked.Increment(ref _responses);
            var start = await ReadStartAsync(response);
            var isServed = (rules == ProbeRules.Strict ? request.Sign : request.Leak) is { } sign
                ? response.IsSuccessStatusCode && start.Contains(sign, StringComparison.Ordinal)
                : response.IsSuccessStatusCode || response.StatusCode == HttpStatusCode.NotFound;
            if (isServed)
            {
                _served[$"{request.Method} {request.Url}: {(int)response.StatusCode}"] = true;
            }

            var isUnavailable = response.Headers.TryGetValues("grpc-status", out var status)
                ? status.First() == "14"
                : response.StatusCode == HttpStatusCode.ServiceUnavailable;
            return isUnavailable ? Reach.Early : Reach.Steady;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            var wasConnected = e is not HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };
            Interlocked.Add(ref _responses, wasConnected ? 1 : 0);
            return wasConnected ? Reach.Steady : Reach.Closed;
        }
    }

    /// <summary>Reads to the end of the first line or 4 KiB, since a stream may never end.</summary>
    private async Task<string> ReadStartAsync(HttpResponseMessage response)
    {
        var (body, buffer, length) = (await response.Content.ReadAsStreamAsync(_stop.Token), new byte[4096], 0);
        while (!buffer.AsSpan(0, length).Contains((byte)'\n') && length < buffer.Length
            && await body.ReadAsync(buffer.AsMemory(length), _stop.Token) is > 0 and var read)
        {
            length += read;
        }

        return Encoding.Latin1.GetString(buffer, 0, length);
    }

    private enum Reach
    {
        /// <summary>Nothing listens on the port.</summary>
        Closed,

        /// <summary>The node is starting, or the rules do not allow the request yet.</summary>
        Early,

        Steady,
    }

    /// <summary>Polls a closed port for all requests at once, without the cost of their exceptions.</summary>
    private sealed class NodePort(int port, CancellationToken stop)
    {
        private readonly Lock _lock = new();
        private Task _polling = Task.CompletedTask;

        public Task WaitUntilOpenAsync()
        {
            lock (_lock)
            {
                return _polling = _polling.IsCompleted ? PollAsync() : _polling;
            }
        }

        private async Task PollAsync()
        {
            do
            {
                await Task.Delay(Interval, CancellationToken.None);
            }
            while (!stop.IsCancellationRequested && !await IsOpenAsync());
        }

        private async Task<bool> IsOpenAsync()
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            using var attempt = new SocketAsyncEventArgs { RemoteEndPoint = new IPEndPoint(IPAddress.Loopback, port) };
            var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            attempt.Completed += (_, _) => ended.SetResult();
            if (socket.ConnectAsync(attempt))
            {
                await ended.Task;
            }

            return attempt.SocketError != SocketError.ConnectionRefused;
        }
    }

    /// <param name="Leak">Text that only a response with the secret has.</param>
    /// <param name="Sign">Text that only a successful response has; null if the HTTP status tells.</param>
    private sealed record Request(
        HttpMethod Method, string Url, byte[]? Body = null, string? Leak = null, string? Sign = null)
    {
        public HttpRequestMessage ToMessage()
        {
            var message = new HttpRequestMessage(Method, Url) { Content = new ByteArrayContent(Body ?? []) };
            if (Url.EndsWith(GrpcRange, StringComparison.Ordinal))
            {
                message.Version = HttpVersion.Version20;
                message.VersionPolicy = HttpVersionPolicy.RequestVersionExact;
                message.Content.Headers.ContentType = new("application/grpc");
            }

            return message;
        }
    }
}

using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Kvorum.Protocol.Sockets;

namespace Kvorum.Client;

/// <summary>One node's client port, and the connections to it.</summary>
internal sealed class Endpoint : IDisposable
{
    /// <summary>HTTP/2's ENHANCE_YOUR_CALM, which etcd sends after too many pings.</summary>
    private const long TooManyPings = 0xb;

    private const long Http11Required = 0xd;

    /// <summary>Linux's TCP_NOTSENT_LOWAT, see tcp(7) and the kernel's ip-sysctl.</summary>
    private const int UnsentBytesOption = 25;

    private const int UnsentBytesMax = 128 * 1024;

    /// <summary>etcd closes a connection that pings more often than every 5 s (--grpc-keepalive-min-time).</summary>
    private static readonly TimeSpan EtcdPingMin = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan ReceivingGapMax = TimeSpan.FromSeconds(1);

    private readonly HttpMessageInvoker _http;
    private readonly HttpMessageInvoker _etcdHttp;
    private readonly IPAddress? _address;
    private readonly TimeProvider _time;

    /// <summary>
    /// Whether a connection, including TLS, was ever established. From then on, a request may have reached the node.
    /// </summary>
    private volatile bool _wasReached;

    private volatile bool _hasResponded;
    private volatile bool _isEtcd;

    /// <summary>Whether the last gRPC response had a header that only Kvorum sends, and etcd's proxy drops.</summary>
    private volatile bool _isKvorum;

    private long _receivedAt;

    /// <summary>
    /// Diagnoses configuration mistakes. It is cleared by the first response, which shows that the settings are right.
    /// </summary>
    private volatile Func<Uri, Exception, CancellationToken, Task<string?>>? _diagnose;

    private volatile string? _cause;

    /// <summary>
    /// A hint about client certificates for error messages, cleared by the first response. In TLS 1.3 a server rejects
    /// a client certificate only after the client's handshake has finished, which looks like a broken connection.
    /// </summary>
    private volatile string _certificateHint;

    /// <param name="url">The scheme, host and port. The server's certificate must match the host.</param>
    /// <param name="address">The IP address to connect to; null to resolve the host.</param>
    public Endpoint(Uri url, IPAddress? address, KvorumClientOptions options)
    {
        Url = url;
        _address = address;

        // A wildcard host means this machine only if the caller named it. One that a member advertises does not.
        Target = address ?? (options.Endpoints.Contains(url) ? EndpointUrl.LoopbackFor(url) : null);
        _time = options.Time;
        _diagnose = options.Diagnose;
        _certificateHint = url.Scheme == Uri.UriSchemeHttps
            ? $" The node may require a client certificate ({options.CertificateSetting}); see its log."
            : "";
        Liveness = new Liveness(RespondsAsync);
        _http = NewInvoker(options, options.PingInterval);
        _etcdHttp = NewInvoker(options, options.PingInterval > EtcdPingMin ? options.PingInterval : EtcdPingMin);
    }

    public Uri Url { get; }

    /// <summary>Which address of a <c>dns+</c> name this endpoint stands for; null for another URL.</summary>
    public IPAddress? Address => _address;

    /// <summary>The IP address to connect to; null to resolve the host.</summary>
    public IPAddress? Target { get; }

    /// <summary>
    /// Whether the server appears to be etcd: its last gRPC response lacked the Date header that every Kvorum node
    /// sends. A proxy in front of etcd may add one, so false does not prove that a retry is safe.
    /// </summary>
    public bool IsEtcd => _isEtcd;

    /// <summary>Whether the last gRPC response showed that the server is Kvorum.</summary>
    public bool IsKvorum => _isKvorum;

    /// <summary>
    /// Whether the endpoint has never responded, and a configuration mistake was identified as the cause.
    /// </summary>
    public bool IsDiagnosed => _diagnose is not null && _cause is not null;

    /// <summary>The timestamp of the last failed attempt; null if there was none.</summary>
    public long? FailedAt { get; set; }

    /// <summary>Whether part of any large response arrived within the last second.</summary>
    public bool IsReceiving => _time.GetElapsedTime(Volatile.Read(ref _receivedAt)) < ReceivingGapMax;

    public Liveness Liveness { get; }

    public OutageLog Outage { get; } = new();

    /// <summary>The endpoint's name in messages: its URL, plus the IP address if one is set.</summary>
    public string Name => Url == KvorumClientOptions.InProcessUrl ? "The embedded node"
        : _address is null ? Url.GetLeftPart(UriPartial.Authority)
        : $"{Url.GetLeftPart(UriPartial.Authority)} ({_address})";

    /// <summary>Makes one attempt at a unary gRPC call.</summary>
    /// <param name="body">The request, framed as a gRPC message.</param>
    /// <param name="stamp">The session and sequence number that deduplicate a write; null for none.</param>
    /// <param name="limit">How long this attempt may take.</param>
    /// <param name="onLeader">Receives the leader's URL if the leader is another node.</param>
    /// <param name="clock">Lets the timeout be extended while a large message is transferred.</param>
    /// <exception cref="OperationCanceledException">The caller cancelled. A write may still be applied.</exception>
    public Task<Attempt<TResponse>> CallUnaryAsync<TResponse>(
        GrpcMethod<TResponse> method, byte[] body, SessionStamp? stamp, string? authorization, TimeSpan limit,
        Action<string> onLeader, CancellationToken cancellationToken, CallClock? clock = null)
        where TResponse : class, IMessage<TResponse> => AttemptAsync(limit, clock, async (timeout, token) =>
        {
            // A node also responds to a closed stream, which saves a round trip.
            HttpContent content = method.StaysOpen && !_isKvorum ? new MessageBody(body)
                : body.Length > CallClock.PartBytes ? new LargeBody(body, timeout.OnSending)
                : new ByteArrayContent(body);
            using var request = Request(method.Path, content);
            if (timeout.ForServer(body.Length) is { } allowed && !(_isEtcd && method.Path == EtcdMethods.Range.Path))
            {
                // Send the timeout, except with a range read on etcd, where it would abort a large response. etcd still
                // stops such a read when the client cancels it.
                request.Headers.TryAddWithoutValidation(GrpcText.TimeoutHeader, GrpcText.FormatTimeout(allowed));
            }

            request.Headers.TryAddWithoutValidation(KvorumMetadata.Hints, "2");
            if (method.Metadata is var (key, value))
            {
                request.Headers.TryAddWithoutValidation(key, value);
            }

            if (stamp is { } once)
            {
                request.Headers.TryAddWithoutValidation(KvorumMetadata.Session, once.Session);
                request.Headers.TryAddWithoutValidation(
                    KvorumMetadata.Sequence, once.Sequence.ToString(CultureInfo.InvariantCulture));
                if (_isEtcd)
                {
                    // This makes etcd refuse at once if it has no leader, instead of timing out with an unknown
                    // outcome.
                    request.Headers.TryAddWithoutValidation(KvorumMetadata.HasLeader, "true");
                }
            }

            using var response = await CallAsync(request, authorization, token).ConfigureAwait(false);
            var stream = await response.Content.ReadAsStreamAsync(token).ConfigureAwait(false);
            var reader = new MessageReader<TResponse>(response, stream, method.Parser, timeout.OnReceiving);
            var responseMessage = await reader.ReadAsync(token).ConfigureAwait(false);
            (content as MessageBody)?.End();
            while (await reader.ReadAsync(token).ConfigureAwait(false) is not null)
            {
                // Read to the end of the stream, because the status follows the last message.
            }

            if (response.Headers.TryGetValues(KvorumMetadata.Leader, out var leaders))
            {
                onLeader(leaders.First());
            }

            return method.StaysOpen && responseMessage is not null // The proxy ends even a served call with an error.
                ? Attempt<TResponse>.Done(responseMessage) with { Hints = HistoryHints.Of(response) }
                : Classify(response, reader, responseMessage);
        }, cancellationToken, isUpload: body.Length > CallClock.PartBytes);

    /// <summary>
    /// Makes one attempt at an HTTP request. Even an error response is returned, with its message as the problem.
    /// </summary>
    public Task<Attempt<RestResponse>> SendAsync(
        RestRequest request, string? authorization, TimeSpan limit, CancellationToken cancellationToken) =>
        AttemptAsync(limit, clock: null, async (_, token) =>
        {
            using var message = request.ToMessage(Url);
            using var http = await ExchangeAsync(message, authorization, token).ConfigureAwait(false);
            await http.Content.LoadIntoBufferAsync(RestResponse.BytesMax, token).ConfigureAwait(false);
            var body = await http.Content.ReadAsByteArrayAsync(token).ConfigureAwait(false);
            var response = new RestResponse((int)http.StatusCode, body);
            return new Attempt<RestResponse>(
                response.Outcome, response, GrpcStatusCode.Ok, response.IsSuccess ? "" : response.Error,
                response.Causes);
        }, cancellationToken);

    /// <summary>Opens a streaming call, whose messages the caller writes to <paramref name="requests"/>.</summary>
    /// <exception cref="HttpRequestException">There is no connection.</exception>
    public async Task<HttpResponseMessage> OpenAsync(
        string path, HttpContent requests, string? authorization, CancellationToken cancellationToken,
        (string Key, string Value)? metadata = null)
    {
        // Identify the server first, because etcd needs a longer ping interval, which is fixed per connection.
        await IdentifyAsync(cancellationToken).ConfigureAwait(false);
        var request = Request(path, requests);
        if (metadata?.Key != KvorumMetadata.LocalSnapshot)
        {
            request.Headers.TryAddWithoutValidation(KvorumMetadata.HasLeader, "true");
        }

        request.Headers.TryAddWithoutValidation(KvorumMetadata.Hints, "2");
        if (metadata is var (key, value))
        {
            request.Headers.TryAddWithoutValidation(key, value);
        }

        return await CallAsync(request, authorization, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Sends a health check to find out whether the server is etcd, unless an earlier response has already shown that.
    /// </summary>
    public Task IdentifyAsync(CancellationToken cancellationToken) =>
        _hasResponded ? Task.CompletedTask : CheckHealthAsync(HealthProbe.Grpc, cancellationToken);

    public void OnLargeData()
    {
        Volatile.Write(ref _receivedAt, _time.GetTimestamp());
        Liveness.OnSign();
    }

    public void Dispose()
    {
        _http.Dispose();
        _etcdHttp.Dispose();
    }

    /// <summary>Describes a failed HTTP request, with a hint if a client certificate may be missing.</summary>
    public string Describe(HttpRequestException e) => ReasonOf(e) + (WasSent(e) ? _certificateHint : "");

    public static FailureCauses CausesOf(Exception e) => e.GetBaseException() switch
    {
        SocketException { SocketErrorCode: SocketError.ConnectionRefused } => FailureCauses.ConnectionRefused,
        HttpProtocolException { ErrorCode: Http11Required } => FailureCauses.NotANode,
        UntrustedIssuerException => FailureCauses.UntrustedIssuer,
        AttemptFailedException attempt => attempt.Causes,
        _ => FailureCauses.None,
    };

    /// <summary>
    /// Classifies a gRPC response by its HTTP status. A node always sends 200, so 404 means another server.
    /// </summary>
    public static FailureCauses CausesOf(HttpResponseMessage response) =>
        response.StatusCode is HttpStatusCode.NotFound ? FailureCauses.NotANode : FailureCauses.None;

    private HttpMessageInvoker NewInvoker(KvorumClientOptions options, TimeSpan pingDelay) =>
        new(new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseProxy = false,
            UseCookies = false,
            AutomaticDecompression = DecompressionMethods.None,
            EnableMultipleHttp2Connections = true,
            ConnectTimeout = options.ConnectTimeout ?? options.PingInterval,
            KeepAlivePingDelay = pingDelay,
            KeepAlivePingTimeout = pingDelay,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            SslOptions = options.Tls ?? new SslClientAuthenticationOptions(),
            ActivityHeadersPropagator = null,
            ConnectCallback = options.ConnectInProcess is { } connect && Url == KvorumClientOptions.InProcessUrl
                ? (_, cancellationToken) => new(connect(cancellationToken))
                : ConnectAsync,
            PlaintextStreamFilter = (connected, _) =>
            {
                _wasReached = true;
                return ValueTask.FromResult(connected.PlaintextStream);
            },
        });

    private async Task<bool> CheckHealthAsync(HealthProbe probe, CancellationToken cancellationToken)
    {
        using var check = probe is HealthProbe.Grpc
            ? Request(EtcdMethods.HealthCheckPath, new ByteArrayContent(new byte[GrpcFraming.HeaderBytes]))
            : RestRequest.Get(probe is HealthProbe.Ready ? "/readyz" : "/livez").ToMessage(Url);
        using var response = probe is HealthProbe.Grpc
            ? await CallAsync(check, authorization: null, cancellationToken).ConfigureAwait(false)
            : await ExchangeAsync(check, authorization: null, cancellationToken).ConfigureAwait(false);
        await response.Content.CopyToAsync(Stream.Null, cancellationToken).ConfigureAwait(false);

        // etcd 3.4 has no /readyz.
        return response.IsSuccessStatusCode
            || (probe, response.StatusCode) is (HealthProbe.Ready, HttpStatusCode.NotFound);
    }

    private async Task<bool> RespondsAsync(HealthProbe probe)
    {
        using var timeout = new CancellationTokenSource(Liveness.CheckTimeout, _time);
        try
        {
            return await CheckHealthAsync(probe, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (
            e is HttpRequestException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }

    private async Task<HttpResponseMessage> CallAsync(
        HttpRequestMessage request, string? authorization, CancellationToken cancellationToken)
    {
        if (authorization?.StartsWith("Basic ", StringComparison.Ordinal) == true)
        {
            // Never send the password to etcd, which logs every token that it rejects. Send a dummy value instead: etcd
            // rejects it, and the caller then logs in.
            await IdentifyAsync(cancellationToken).ConfigureAwait(false);
            authorization = _isEtcd ? "password-withheld" : authorization;
        }

        // Do not send the placeholder token to etcd, because etcd 3.4 verifies a token even while authentication is
        // off.
        authorization = _isEtcd && authorization == Login.Placeholder ? null : authorization;
        var response = await ExchangeAsync(request, authorization, cancellationToken).ConfigureAwait(false);
        _isEtcd = !response.Headers.NonValidated.Contains("date");
        _isKvorum = response.Headers.NonValidated.Contains(KvorumMetadata.Incarnations);
        _hasResponded = true;
        return response;
    }

    private async Task<HttpResponseMessage> ExchangeAsync(
        HttpRequestMessage request, string? authorization, CancellationToken cancellationToken)
    {
        if (authorization is not null)
        {
            request.Headers.TryAddWithoutValidation("Authorization", authorization);
        }

        CallSpans.Propagate(request);
        var response = await (_isEtcd ? _etcdHttp : _http).SendAsync(request, cancellationToken).ConfigureAwait(false);
        Liveness.OnSign();
        _certificateHint = "";
        _diagnose = null;
        return response;
    }

    /// <summary>Turns transport failures and the timeout into failed attempts.</summary>
    private async Task<Attempt<TResponse>> AttemptAsync<TResponse>(
        TimeSpan limit, CallClock? clock, Func<AttemptTimeout, CancellationToken, Task<Attempt<TResponse>>> send,
        CancellationToken cancellationToken, bool isUpload = false)
    {
        using var timeout = new AttemptTimeout(limit, clock, this, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        Liveness.AddUploads(isUpload ? 1 : 0);
        try
        {
            return await send(timeout, either.Token).ConfigureAwait(false);
        }
        catch (HttpRequestException e)
        {
            if (e.GetBaseException() is HttpProtocolException { ErrorCode: TooManyPings })
            {
                _isEtcd = true;
            }

            var reason = Describe(e);
            _cause = _diagnose is { } diagnose ? await diagnose(Url, e, either.Token).ConfigureAwait(false) : null;
            return Attempt<TResponse>.Failed(hadNoEffect: !WasSent(e), _cause ?? reason, CausesOf(e));
        }
        catch (Exception e) when (e is IOException or GrpcException)
        {
            return Attempt<TResponse>.Failed(hadNoEffect: false, e.Message, CausesOf(e));
        }
        catch (OperationCanceledException e) when (e.Hides(cancellationToken))
        {
            throw e.With(cancellationToken);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            _cause = null;
            var failure = _wasReached
                ? Attempt<TResponse>.Failed(hadNoEffect: false, timeout.Problem, FailureCauses.NoResponse)
                : Attempt<TResponse>.Failed(hadNoEffect: true, $"no connection within {limit.TotalSeconds:0.0} s");
            return failure with { IsTimedOut = true };
        }
        finally
        {
            Liveness.AddUploads(isUpload ? -1 : 0);
        }
    }

    /// <summary>Describes the root cause of a failed HTTP request.</summary>
    private static string ReasonOf(HttpRequestException e) => e.GetBaseException() switch
    {
        AuthenticationException tls when tls.Message.Contains("frame", StringComparison.Ordinal) =>
            "the response is not TLS. If the node has no certificate, connect with http://",

        // The HTTP handler disposes the stream when the server closes it, even if it is about to write to it.
        ObjectDisposedException => "the connection was closed before a response arrived.",
        var cause => SocketText.Of(cause),
    };

    private static bool WasSent(HttpRequestException e) => e.HttpRequestError is not (
        HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
        or HttpRequestError.SecureConnectionError);

    private static Attempt<TResponse> Classify<TResponse>(
        HttpResponseMessage response, MessageReader<TResponse> reader, TResponse? responseMessage)
        where TResponse : class, IMessage<TResponse>
    {
        var (code, detail) = reader.Status();
        if (code is GrpcStatusCode.Ok)
        {
            return responseMessage is not null
                ? Attempt<TResponse>.Done(responseMessage) with { Hints = HistoryHints.Of(response) }
                : Attempt<TResponse>.Failed(hadNoEffect: false, "the response contained no message");
        }

        detail = MessageReader<TResponse>.HeaderOf(response, KvorumMetadata.Reason) ?? detail;

        // A Kvorum node marks a retryable failure with the KvorumMetadata.Effect header. A proxy does not send that
        // header, so check the status code too.
        var effect = MessageReader<TResponse>.HeaderOf(response, KvorumMetadata.Effect)
            ?? (IsRefusedBeforeProposal(detail) ? KvorumMetadata.NoEffect : null);
        return effect is not null
            || code is GrpcStatusCode.Unavailable or GrpcStatusCode.DeadlineExceeded or GrpcStatusCode.Canceled
                or GrpcStatusCode.Internal or GrpcStatusCode.Unknown
            ? Attempt<TResponse>.Failed(
                effect == KvorumMetadata.NoEffect, detail, CausesOf(response) | RetryingInvoker.CausesOf(detail))
            : Attempt<TResponse>.Refused(code, detail);
    }

    /// <summary>
    /// Whether this is an error that etcd returns only before proposing a request, so that the request had no effect.
    /// Unlike Kvorum, etcd sends no header that says so.
    /// </summary>
    private static bool IsRefusedBeforeProposal(string detail) =>
        detail is "etcdserver: no leader" or "etcdserver: rpc not supported for learner";

    /// <summary>
    /// Limits a socket's unsent bytes. Otherwise it buffers megabytes, which hides upload progress and delays pings.
    /// </summary>
    private static void LimitUnsentBytes(Socket socket)
    {
        try
        {
            if (OperatingSystem.IsLinux())
            {
                var limit = BitConverter.GetBytes(UnsentBytesMax);
                socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, UnsentBytesOption, limit);
            }
        }
        catch (SocketException)
        {
            // Sandboxes that emulate Linux may lack the option.
        }
    }

    private HttpRequestMessage Request(string path, HttpContent content)
    {
        content.Headers.ContentType ??= new(GrpcText.ContentType);
        var request = new HttpRequestMessage(HttpMethod.Post, new Uri(Url, path))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = content,
        };
        request.Headers.TryAddWithoutValidation("te", "trailers");
        return request;
    }

    private async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var connecting = Target is null
            ? AddressRace.ConnectAsync(context.DnsEndPoint, cancellationToken)
            : AddressRace.ConnectAsync([Target], Url.Port, cancellationToken);
        var socket = await connecting.ConfigureAwait(false);
        LimitUnsentBytes(socket);
        return new NetworkStream(socket, ownsSocket: true);
    }
}

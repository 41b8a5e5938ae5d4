using System.Net.Sockets;
using System.Text.Json;
using Kvorum.Protocol.Sockets;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Creates HTTP clients for requests to other members, and builds error messages for failed requests.
/// </summary>
internal static class MemberClient
{
    /// <summary>Creates a handler for requests to client ports.</summary>
    public static SocketsHttpHandler NewHandler(ServerTls tls) => new()
    {
        AllowAutoRedirect = false,
        UseProxy = false,
        UseCookies = false,
        SslOptions = TlsClient.OptionsFor(tls.MemberRequests),
        ConnectCallback = ConnectAsync,
    };

    /// <param name="login">
    /// If <c>login.JoinPassword</c> is set, every request carries the join user and password as Basic credentials.
    /// </param>
    public static HttpClient Create(HttpMessageHandler handler, AuthOptions? login = null)
    {
        var http = new HttpClient(handler)
        {
            Timeout = ServerLimits.JoinAttemptTimeout,
            MaxResponseContentBufferSize = ServerLimits.JoinResponseBytesMax,
        };
        if (login?.JoinPassword is { } password)
        {
            var pair = System.Text.Encoding.UTF8.GetBytes($"{login.JoinUser}:{password}");
            http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String(pair));
        }

        return http;
    }

    /// <summary>Creates a handler for requests to peer ports.</summary>
    /// <param name="connect">Opens a connection, given the request's host.</param>
    public static SocketsHttpHandler NewPeerHandler(Func<string, CancellationToken, ValueTask<Stream>> connect) => new()
    {
        AllowAutoRedirect = false,
        UseProxy = false,
        UseCookies = false,
        ConnectCallback = (connection, cancel) => connect(connection.DnsEndPoint.Host, cancel),
    };

    /// <summary>Describes why a request got no response, including the reason for a failed handshake.</summary>
    public static string ProblemOf(Exception error) => error switch
    {
        { InnerException: PeerHttpException cause } => cause.Message,
        HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } =>
            error.GetBaseException().Message,
        _ => SocketText.Of(error),
    };

    /// <summary>Returns the detail text of an error response, or else its HTTP status.</summary>
    public static string DetailOf(string responseText, int status) =>
        FieldOf(responseText, "detail") ?? $"HTTP status {status}";

    /// <summary>Returns a field of a problem details (JSON) response; null if there is no such field.</summary>
    public static string? FieldOf(string responseText, string name)
    {
        try
        {
            using var document = JsonDocument.Parse(responseText);
            return document.RootElement.TryGetProperty(name, out var field) ? field.GetString() : null;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancel)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(context.DnsEndPoint, cancel).ConfigureAwait(false);
            // Reading RemoteEndPoint throws if the connection was already reset. Read it here, because the HTTP handler
            // wraps exceptions from this callback in an HttpRequestException. The handler reads the property itself
            // later, and an exception at that point would not be wrapped.
            _ = socket.RemoteEndPoint;
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}

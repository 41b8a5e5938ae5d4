using System.Net.Sockets;
using System.Text.Json;
using Kvorum.Protocol.Sockets;

namespace Kvorum.Server;

/// <summary>HTTP clients for requests to other members, and the wording of their failures.</summary>
internal static class MemberClient
{
    /// <summary>For client ports.</summary>
    public static SocketsHttpHandler NewHandler(ServerTls tls) => new()
    {
        AllowAutoRedirect = false,
        UseProxy = false,
        UseCookies = false,
        SslOptions = TlsClient.OptionsFor(tls.Questions),
        ConnectCallback = ConnectAsync,
    };

    /// <param name="login">Its join user is sent with every request, if there is a password.</param>
    public static HttpClient Create(HttpMessageHandler handler, AuthOptions? login = null)
    {
        var http = new HttpClient(handler)
        {
            Timeout = ServerLimits.JoinAttemptTimeout,
            MaxResponseContentBufferSize = ServerLimits.JoinAnswerBytesMax,
        };
        if (login?.JoinPassword is { } password)
        {
            var pair = System.Text.Encoding.UTF8.GetBytes($"{login.JoinUser}:{password}");
            http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String(pair));
        }

        return http;
    }

    /// <summary>For peer ports.</summary>
    /// <param name="connect">Takes the host of the request.</param>
    public static SocketsHttpHandler NewPeerHandler(Func<string, CancellationToken, ValueTask<Stream>> connect) => new()
    {
        AllowAutoRedirect = false,
        UseProxy = false,
        UseCookies = false,
        ConnectCallback = (connection, cancel) => connect(connection.DnsEndPoint.Host, cancel),
    };

    /// <summary>Why there was no answer: of a failed handshake, its reason.</summary>
    public static string ProblemOf(Exception error) => error switch
    {
        { InnerException: PeerHttpException cause } => cause.Message,
        HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } =>
            error.GetBaseException().Message,
        _ => SocketText.Of(error),
    };

    /// <summary>The words of a refusal, or its status.</summary>
    public static string DetailOf(string answer, int status) => FieldOf(answer, "detail") ?? $"HTTP status {status}";

    /// <summary>A member of the problem details in a response; null if it has none.</summary>
    public static string? FieldOf(string answer, string name)
    {
        try
        {
            using var document = JsonDocument.Parse(answer);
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
            _ = socket.RemoteEndPoint; // Fails after a reset. The handler reads it too, but does not wrap that error.
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}

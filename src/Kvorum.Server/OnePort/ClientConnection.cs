using System.IO.Pipelines;
using System.Net.Sockets;
using Kvorum.Server.Auth;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.OnePort;

/// <summary>Wraps a client connection so that a half-close behaves as it does with etcd.</summary>
/// <remarks>
/// Kestrel treats a client's FIN as a failure: it drops the response and often resets the connection. Here a client
/// that half-closes still gets the response to a GET and the end of its watch; any other request is cancelled at once,
/// and the connection ends with a FIN.
/// </remarks>
internal sealed class ClientConnection : ConnectionContext
{
    private readonly ConnectionContext _inner;
    private readonly Socket _socket;
    private volatile bool _lingers;

    private ClientConnection(ConnectionContext inner, CancellationToken closed)
    {
        _inner = inner;
        _socket = inner.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
        Transport = inner.Transport;
        LocalEndPoint = inner.LocalEndPoint;
        RemoteEndPoint = inner.RemoteEndPoint;
        ConnectionId = $"{inner.RemoteEndPoint} {inner.ConnectionId}";
        ConnectionClosed = closed;
    }

    /// <summary>
    /// The connection id. It starts with the client's address, because Kestrel's log events carry only the id.
    /// </summary>
    public override string ConnectionId { get; set; }

    public override IDuplexPipe Transport { get; set; }

    public override IFeatureCollection Features => _inner.Features;

    public override IDictionary<object, object?> Items
    {
        get => _inner.Items;
        set => _inner.Items = value;
    }

    /// <summary>The last connection middleware before Kestrel's HTTP handling.</summary>
    /// <param name="stopping">Ends the wait that <see cref="Linger"/> has asked for.</param>
    public static ConnectionDelegate Use(ConnectionDelegate next, CancellationToken stopping) => async inner =>
    {
        using var closed = new CancellationTokenSource();
        using var delay = inner.ConnectionClosed.Register(() => closed.CancelAfter(ConnectionLimits.HalfCloseGrace));
        var connection = new ClientConnection(inner, closed.Token);
        inner.Features.Set(connection);
        connection.EnableKeepAlive();
        await next(connection).ConfigureAwait(false);
        if (connection._lingers)
        {
            await connection.WaitForClientCloseAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    };

    /// <summary>
    /// The first middleware in the request pipeline. It cancels an HTTP/1.1 request other than GET or HEAD when the
    /// client closes its side of the connection (TCP FIN). HTTP/2 does not need this, because it reads continuously and
    /// so detects the close itself.
    /// </summary>
    public static RequestDelegate CancelOnClose(RequestDelegate next) => http =>
        HttpProtocol.IsHttp2(http.Request.Protocol) || HttpMethods.IsGet(http.Request.Method)
        || HttpMethods.IsHead(http.Request.Method)
            ? next(http)
            : RunUntilClosedAsync(http, next);

    /// <summary>
    /// Keeps the socket open after the last call, until the client closes it. A closed socket would answer the client's
    /// next ping or window update with a reset, which discards the part of a response that is still on its way.
    /// </summary>
    public void Linger() => _lingers = true;

    public override void Abort(ConnectionAbortedException abortReason)
    {
        // Stop Kestrel from reading more requests. After a FIN the input stays readable, and Kestrel would parse an
        // unread body as the next request.
        Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();

        // A null reason makes Kestrel's transport close with a FIN instead of a reset.
        _inner.Abort(HasClientClosed() ? null! : abortReason);
    }

    private static async Task RunUntilClosedAsync(HttpContext http, RequestDelegate next)
    {
        var closed = http.Features.GetRequiredFeature<ClientConnection>()._inner.ConnectionClosed;
        if (http.Request.Path.Value is not ("/v3/watch" or "/v3beta/watch" or "/v3alpha/watch"
            or $"{Credentials.DashboardPrefix}watch"))
        {
            // Abort the request when the client closes, so that an empty or partial response cannot look complete.
            using var abort = closed.Register(http.Abort);
            await next(http).ConfigureAwait(false);
            return;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, closed);
        http.RequestAborted = end.Token;
        await next(http).ConfigureAwait(false);
    }

    private async Task WaitForClientCloseAsync(CancellationToken stopping)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(ConnectionLimits.Linger);
        var ignored = new byte[1024];
        while (await _socket.ReceiveAsync(ignored, timeout.Token).ConfigureAwait(false) > 0)
        {
            timeout.CancelAfter(ConnectionLimits.Linger); // A client that is still receiving sends window updates.
        }
    }

    private void EnableKeepAlive() => SocketTuning.EnableKeepAlive(
        _socket, ConnectionLimits.KeepAliveIdleSeconds, ConnectionLimits.KeepAliveIntervalSeconds,
        ConnectionLimits.KeepAliveProbesMax);

    /// <summary>
    /// Whether the client has closed its side of the connection (TCP FIN). It polls the socket instead of checking the
    /// <c>ConnectionClosed</c> token, because a reader can see the end of input before that token is cancelled.
    /// </summary>
    private bool HasClientClosed()
    {
        try
        {
            return _socket.Poll(0, SelectMode.SelectRead) && _socket.Available == 0;
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }
}

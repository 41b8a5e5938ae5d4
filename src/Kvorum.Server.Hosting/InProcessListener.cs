using System.Net;
using System.Threading.Channels;
using Kvorum.Client;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

/// <summary>
/// Serves clients in the same process from a Kestrel host that has no socket. Their requests get the routes and limits
/// of a client port, and bypass the application's middleware. The host starts at the first connection.
/// </summary>
internal sealed class InProcessListener(
    ServerContext context, Func<IServiceProvider, RequestDelegate> routes, ILoggerFactory loggers)
    : IConnectionListenerFactory, IConnectionListener
{
    private readonly Channel<ConnectionContext> _accepted = Channel.CreateBounded<ConnectionContext>(16);
    private readonly CancellationTokenSource _closing = new();
    private readonly Lock _lock = new();
    private Task<WebApplication>? _host;
    private bool _isClosed;

    public EndPoint EndPoint { get; } = new UriEndPoint(KvorumClientOptions.InProcessUrl);

    /// <summary>Options for a client whose one endpoint is reached through <paramref name="connect"/>.</summary>
    public static KvorumClientOptions ClientOptions(Func<CancellationToken, Task<Stream>> connect) => new()
    {
        Endpoints = [KvorumClientOptions.InProcessUrl],
        ConnectInProcess = connect,
    };

    /// <exception cref="IOException">The node has stopped.</exception>
    public async Task<Stream> ConnectAsync(CancellationToken cancel)
    {
        Task host;
        lock (_lock)
        {
            if (_isClosed)
            {
                throw Stopped();
            }

            _host ??= Task.Run(StartAsync, CancellationToken.None);
            host = _host;
        }

        await host.WaitAsync(cancel).ConfigureAwait(false);
        var connection = new MemoryConnection();
        connection.Features.Set(new InProcessCaller(_closing.Token));
        try
        {
            await _accepted.Writer.WriteAsync(connection, cancel).ConfigureAwait(false);
            return connection.ClientStream;
        }
        catch (ChannelClosedException)
        {
            throw Stopped();
        }
    }

    public async Task CloseAsync()
    {
        lock (_lock)
        {
            _isClosed = true;
        }

        // The token source is not disposed, because a concurrent ConnectAsync may still read its token.
        await _closing.CancelAsync().ConfigureAwait(false);
        if (_host is not null)
        {
            await using var host = await _host.ConfigureAwait(false);
            await host.StopAsync().ConfigureAwait(false);
        }
    }

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(this);

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
        await _accepted.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false)
        && _accepted.Reader.TryRead(out var connection) ? connection : null;

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    public ValueTask DisposeAsync()
    {
        _accepted.Writer.TryComplete();
        return default;
    }

    private static IOException Stopped() => new("The embedded node has stopped.");

    private async Task<WebApplication> StartAsync()
    {
        var host = Listeners.BuildInProcess(this, EndPoint, context.Connections, loggers);
        host.Run(routes(host.Services));
        await host.StartAsync().ConfigureAwait(false);
        return host;
    }
}

using System.Net;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Hosting;

/// <summary>
/// A Kestrel transport that checks each accepted socket, and closes a refused socket before accepting the next one.
/// Kestrel's own connection limit is not enough, because it is enforced later, on the thread pool. By then the accept
/// loop could have opened any number of file descriptors.
/// </summary>
internal sealed class GatedTransport(IConnectionListenerFactory transport) : IConnectionListenerFactory
{
    /// <summary>Decides whether an accepted socket stays open. It must be set before binding.</summary>
    public Func<SafeHandle, bool> Admits { get; set; } = _ => true;

    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new Listener(await transport.BindAsync(endpoint, cancellationToken).ConfigureAwait(false), Admits);

    private sealed class Listener(IConnectionListener listener, Func<SafeHandle, bool> admits) : IConnectionListener
    {
        /// <summary>
        /// The accept loop yields its thread after this many connections, so that the thread pool can run the queued
        /// work that admits or refuses the accepted connections.
        /// </summary>
        private const int BatchConnections = 16;

        private long _accepts;

        public EndPoint EndPoint => listener.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            _accepts++;
            if (_accepts % BatchConnections == 0)
            {
                await Task.Yield();
            }

            while (await listener.AcceptAsync(cancellationToken).ConfigureAwait(false) is { } connection)
            {
                if (admits(connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket.SafeHandle))
                {
                    return connection;
                }

                connection.Abort();
                await connection.DisposeAsync().ConfigureAwait(false);
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) =>
            listener.UnbindAsync(cancellationToken);

        public ValueTask DisposeAsync() => listener.DisposeAsync();
    }
}

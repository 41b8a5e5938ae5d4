using System.Net;
using System.Net.Sockets;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Kvorum.Server.Peers;

/// <summary>Kestrel's transport for the peer port: accepts <see cref="PeerConnection"/>s.</summary>
internal sealed class PeerListener(Socket socket) : IConnectionListener
{
    private const int Backlog = 512;

    public EndPoint EndPoint { get; } = socket.LocalEndPoint!; // Not null: the socket is bound.

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            Socket? accepted = null;
            try
            {
                accepted = await socket.AcceptAsync(cancellationToken).ConfigureAwait(false);
                return new PeerConnection(accepted);
            }
            catch (Exception error) when (error is ObjectDisposedException
                or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return null;
            }
            catch (Exception error) when (error is SocketException or IOException or OutOfMemoryException)
            {
                // The connection was reset in the backlog, or the process is out of descriptors or memory. The peer
                // will dial again.
                accepted?.Dispose();
                await Task.Delay(PeerLimits.BackOffMin, TimeProvider.System, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    public ValueTask DisposeAsync()
    {
        socket.Dispose();
        return default;
    }

    public sealed class Factory : IConnectionListenerFactory
    {
        public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken)
        {
            try
            {
                var socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
                socket.Listen(Backlog);
                return new(new PeerListener(socket));
            }
            catch (SocketException error) when (error.SocketErrorCode is SocketError.AddressAlreadyInUse)
            {
                throw new AddressInUseException(error.Message, error);
            }
        }
    }
}

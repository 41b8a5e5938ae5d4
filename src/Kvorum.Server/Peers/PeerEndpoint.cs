using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Peers;

/// <summary>Kestrel's handler for connections to the peer port.</summary>
/// <param name="http">Kestrel's HTTP handling, for connections that ask for it in their handshake.</param>
internal sealed class PeerEndpoint(PeerTransport transport, ConnectionDelegate http, ILogger logger)
{
    public async Task OnConnectedAsync(ConnectionContext connection)
    {
        try
        {
            await transport.AcceptAsync(connection, http).ConfigureAwait(false);
        }
        catch (Exception error) when (error is ConnectionResetException or ConnectionAbortedException)
        {
            // The peer disconnected, and its link has already been notified.
        }
#pragma warning disable CA1031 // An error on one connection must not stop the listener.
        catch (Exception error)
#pragma warning restore CA1031
        {
            logger.PeerConnectionFailed(error);
        }
    }
}

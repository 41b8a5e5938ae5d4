using System.Net.Sockets;
using Kvorum.Node;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Peers;

// Reverse connections. Normally a node sends on the connection that it opened, but on a reverse connection the node
// that accepted it sends. This keeps a link up while only one of the two nodes can connect to the other, as when
// members switch to TLS one at a time. The node that cannot connect keeps trying, and once it succeeds, its own
// connection replaces the reverse one.
internal sealed partial class PeerLink
{
    /// <summary>
    /// Signalled when this node can send to the peer but may have no incoming connection from it, so that a reverse
    /// connection may be needed.
    /// </summary>
    private readonly SemaphoreSlim _mayNeedReverse = new(0);

    /// <summary>
    /// Whether the peer has requested a reverse connection since it last connected. Such a request shows that the
    /// peer's port is open.
    /// </summary>
    private volatile bool _wasAsked;

    /// <summary>
    /// Whether an attempt to connect to the peer has failed since the peer requested a reverse connection (one that the
    /// peer opens and this node sends on).
    /// </summary>
    private volatile bool _cannotDial;

    /// <summary>
    /// Whether to accept a reverse connection (one that the peer opens and this node sends on). This node's own attempt
    /// to connect must have failed, not merely be slow, because switching connections loses the frames in flight.
    /// </summary>
    private bool AcceptsReverse => _cannotDial && _outgoing?.Url is null;

    /// <summary>
    /// Returns whether to accept the peer's request for a reverse connection. The first request is always rejected, and
    /// makes this node try again to connect to the peer itself.
    /// </summary>
    public bool TryAcceptReverse()
    {
        if (!_wasAsked)
        {
            _wasAsked = true;
            _nudge.Release();
        }

        return AcceptsReverse;
    }

    /// <summary>
    /// Sends this node's messages over a connection that the peer opened. Continues until that connection breaks, or
    /// until this node succeeds in opening its own connection to the peer.
    /// </summary>
    public async Task SendReverseAsync(ConnectionContext connection, PeerGate gate)
    {
        var accepted = connection.Features.GetRequiredFeature<PeerConnection>();
        accepted.WritesAsynchronously = true;
        var stream = new AcceptedStream(connection);
        var outgoing = new PeerOutgoing(accepted.Socket, stream, url: null);
        try
        {
            lock (_stateLock)
            {
                if (!AcceptsReverse)
                {
                    return;
                }

                ReplaceOutgoing(outgoing, gate);
            }

            _logger.SendsInReverse(_peer.Name);
            await outgoing.WaitForCloseAsync(_stop.Token).ConfigureAwait(false);
        }
        finally
        {
            EndOutgoing(outgoing, gate);
            await stream.EndWritesAsync().ConfigureAwait(false);
        }
    }

    private async Task OfferReverseAsync(PeerGate gate, CancellationToken stop)
    {
        while (true)
        {
            var pause = PeerLimits.ReversePauseMin;
            while (ReverseUrl() is not null)
            {
                await Task.Delay(pause, TimeProvider.System, stop).ConfigureAwait(false);
                var wasConnected = _transport.IsListening && ReverseUrl() is { } url
                    && await ReceiveReverseAsync(url, gate, stop).ConfigureAwait(false);
                pause = wasConnected
                    ? PeerLimits.ReversePauseMin
                    : TimeSpan.FromTicks(Math.Min(pause.Ticks * 2, PeerLimits.BackOffMax.Ticks));
            }

            await _mayNeedReverse.WaitAsync(stop).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the URL to dial for a reverse connection; null if none is needed or possible.</summary>
    private Uri? ReverseUrl() => !_hasIncoming && _outgoing is { OffersReverse: true } outgoing ? outgoing.Url : null;

    /// <returns>False if the connection was not established.</returns>
    private async Task<bool> ReceiveReverseAsync(Uri url, PeerGate gate, CancellationToken stop)
    {
        DialledPeer dialled;
        try
        {
            var speaker = _transport.SpeakerTo(gate, _peer.Node, isReverse: true);
            dialled = await new PeerDial(_peer, url, _transport.Options, gate).ConnectAsync(speaker, stop)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is PeerRefusedException or SocketException or IOException
            or OperationCanceledException)
        {
            return false; // Not logged: the peer is still connecting, or the ordinary connection logs the failure.
        }

        await using var _ = dialled.Stream.ConfigureAwait(false);
        if (!dialled.Received.IsReverse || _hasIncoming)
        {
            return false;
        }

        await ReceiveAsync(dialled.Input, dialled.Stream.Dispose, gate).ConfigureAwait(false);
        return true;
    }
}

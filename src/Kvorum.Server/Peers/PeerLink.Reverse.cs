using System.Net.Sockets;
using Kvorum.Node;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server;

// Reverse connections, on which the listener sends. They keep a link up while only one end can dial, as when members
// move to TLS one at a time. The other end goes on dialling, and its own connection replaces the reverse one.
internal sealed partial class PeerLink
{
    /// <summary>Released when this node can send to the peer but may have no incoming connection from it.</summary>
    private readonly SemaphoreSlim _mayNeedReverse = new(0);

    /// <summary>
    /// Whether the peer has requested a reverse connection since it last connected, which shows that its port is open.
    /// </summary>
    private volatile bool _wasAsked;

    /// <summary>Whether a dial has failed since the peer asked for a reverse connection.</summary>
    private volatile bool _cannotDial;

    /// <summary>
    /// Whether to accept a reverse connection. That needs a failed dial, not just a slow one, because switching
    /// connections loses the frames in flight.
    /// </summary>
    private bool AcceptsReverse => _cannotDial && _outgoing?.Url is null;

    /// <summary>
    /// Handles a request for a reverse connection. The first one is rejected, and triggers another dial.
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

    /// <summary>Sends on an accepted connection until it breaks or this node's own dial succeeds.</summary>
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
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
            deadline.CancelAfter(_transport.Options.HandshakeTimeout);
            var speaker = _transport.SpeakerTo(gate, _peer.Node, isReverse: true);
            dialled = await new PeerDial(_peer, url, _transport.Options, gate).ConnectAsync(speaker, deadline.Token)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is PeerRefusedException or SocketException or IOException
            or OperationCanceledException)
        {
            return false; // The peer is still dialling, or the ordinary connection fails too and logs why.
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

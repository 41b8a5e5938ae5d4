using System.IO.Pipelines;
using System.Net.Sockets;
using Kvorum.Node;
using Kvorum.Protocol.Sockets;
using Kvorum.Server.Jobs;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Peers;

/// <summary>The link to one peer: an outgoing connection that this node dials, and an incoming one.</summary>
/// <remarks>
/// The link is up while both work. When the incoming connection breaks, the outgoing one stays open. Closing it would
/// break the peer's incoming connection, and the two nodes would disconnect each other forever.
/// </remarks>
#pragma warning disable CA1001 // The disposable fields need no disposal unless a wait handle is requested.
internal sealed partial class PeerLink
#pragma warning restore CA1001
{
    private readonly PeerTransport _transport;
    private readonly ILogger _logger;
    private readonly LogThrottle _dialFailures;
    private readonly LogThrottle _suggestionFailures;
    private readonly SemaphoreSlim _nudge = new(0);
    private readonly CancellationTokenSource _stop;
    private readonly Lock _stateLock = new();
    private volatile ServerMember _peer;
    private volatile PeerOutgoing? _outgoing;

    /// <summary>
    /// A URL to which the peer may have moved. Connection attempts alternate between this URL and the one in the
    /// cluster membership, until the latter works.
    /// </summary>
    private volatile Uri? _suggestedUrl;
    private Uri? _configuredUrl;
    private int _failedDials;
    private PeerIncoming? _incoming;
    private Task _dialling = Task.CompletedTask;
    private volatile bool _hasIncoming;
    private bool _isRetired;
    private volatile bool _hasConnected;
    private volatile Uri? _failedUrl;
    private volatile ProcessLine _dialledProcess = ProcessLine.None;
    private volatile bool _isUp;
    private volatile bool _isRefusedAsStranger;
    private volatile string[] _clientUrls = [];

    public PeerLink(ServerMember peer, PeerTransport transport, ILogger logger, TimeProvider time)
    {
        _peer = peer;
        _configuredUrl = transport.Options.Configured.FirstOrDefault(member => member.Name == peer.Name)?.PeerUrl;
        _transport = transport;
        _logger = logger;
        _dialFailures = new LogThrottle(time);
        _suggestionFailures = new LogThrottle(time);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(transport.Stopping);
        Refusals = new LogThrottle(time);
    }

    /// <summary>Throttles the logging of this peer's rejected connections.</summary>
    public LogThrottle Refusals { get; }

    public ServerMember Peer => _peer;

    public bool IsUp => _isUp;

    /// <summary>
    /// Whether the peer rejected this node's last connection attempt on the grounds that this node is not a member.
    /// </summary>
    public bool IsRefusedAsStranger => _isRefusedAsStranger;

    /// <summary>
    /// The URL of the current outgoing connection; if there is none, the peer's URL in the cluster membership.
    /// </summary>
    public Uri? PeerUrl => _outgoing?.Url ?? _peer.PeerUrl;

    public IReadOnlyList<string> ClientUrls => _clientUrls;

    /// <summary>
    /// Whether the outcome of dialling the peer is known: either some attempt has succeeded, or an attempt at the
    /// peer's URL in the cluster membership has failed.
    /// </summary>
    public bool WasDialled => _hasConnected || _failedUrl == _peer.PeerUrl;

    public PeerTraffic Traffic { get; } = new();

    public void Send(ReadOnlySpan<byte> frame)
    {
        if (_outgoing is not { } outgoing || !outgoing.TrySend(frame))
        {
            Traffic.CountDropped();
            return;
        }

        Traffic.CountSent(PeerWire.FrameHeaderBytes + frame.Length);
    }

    /// <summary>Aborts the outgoing connection, discarding its unsent data. The peer is then dialled again.</summary>
    public void Reset() => _outgoing?.Abort();

    /// <summary>
    /// Detects that two processes are running as the same peer. Returns the URL of the outgoing connection if that
    /// leads to a different process from the one that has just dialled this node (<paramref name="caller"/>); otherwise
    /// null.
    /// </summary>
    public Uri? UrlOfOtherProcess(ProcessLine caller) =>
        _outgoing?.Url is { } url && _dialledProcess.Id is not 0 and var id && caller.Id != 0 && caller.Id != id
            ? url
            : null;

    public void RememberClientUrls(string clientUrls)
    {
        if (PeerHandshake.HttpUrlsIn(clientUrls) is [_, ..] urls)
        {
            _clientUrls = urls;
        }
    }

    public void StartDialling(PeerGate gate) =>
        _dialling = Task.Run(() => Task.WhenAll(
            _transport.Jobs.RunAsync(Job.PeerDial, stop => DialAsync(gate, stop), _stop.Token),
            _transport.Jobs.RunAsync(Job.PeerReverseDial, stop => OfferReverseAsync(gate, stop), _stop.Token)));

    /// <summary>
    /// Records a URL that the peer has announced, as another URL to try when dialling it. An http URL is ignored if the
    /// peer's known URL is https.
    /// </summary>
    public void Suggest(Uri url)
    {
        var known = _peer.PeerUrl;
        if (url != known && url != _suggestedUrl && (url.Scheme, known?.Scheme) is not ("http", "https"))
        {
            _suggestedUrl = url;
            _nudge.Release();
        }
    }

    /// <summary>Updates the peer's name or address, and closes a connection to the old address.</summary>
    public void Move(ServerMember peer)
    {
        lock (_stateLock)
        {
            var isElsewhere = peer.PeerUrl != _peer.PeerUrl && peer.PeerUrl != _outgoing?.Url;
            _peer = peer;
            if (!isElsewhere)
            {
                return;
            }

            if (_outgoing is { Url: { } old } dialled)
            {
                if (peer.PeerUrl is { } url && (url.Host, url.Port) == (old.Host, old.Port) && url.Scheme != old.Scheme)
                {
                    _ = _transport.Jobs.RunOnceAsync(
                        Job.PeerDial, () => Task.Run(() => CloseIfServedAsync(dialled, url)));
                }
                else
                {
                    dialled.Dispose(); // Closing the connection makes the dial loop dial the new address.
                }
            }
        }

        _dialFailures.Forget();
        _nudge.Release();
    }

    /// <summary>
    /// Closes the incoming and outgoing connections of a removed peer. Before returning, it tells the node through
    /// <c>gate</c> that the link is down.
    /// </summary>
    /// <returns>A task that completes when all of the link's work has ended.</returns>
    public Task RetireAsync(PeerGate? gate)
    {
        PeerIncoming? incoming;
        lock (_stateLock)
        {
            if (gate is not null)
            {
                SetUp(false, gate);
            }

            _isRetired = true;
            incoming = _incoming;
        }

        incoming?.Abort();
        return EndAsync();

        async Task EndAsync()
        {
            await _stop.CancelAsync().ConfigureAwait(false);
            await StopAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Waits until all of the link's work has ended. Call it after cancelling the transport's token.</summary>
    public async Task StopAsync()
    {
        await _dialling.ConfigureAwait(false);
        PeerIncoming? incoming;
        lock (_stateLock)
        {
            incoming = _incoming;
        }

        if (incoming is not null)
        {
            incoming.Abort();
            await incoming.Finished.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Delivers the frames from an incoming connection to the node until the connection breaks or is replaced by a
    /// newer connection from the same peer.
    /// </summary>
    public async Task ReceiveAsync(PipeReader input, Action close, PeerGate gate)
    {
        var incoming = new PeerIncoming(input, close, _peer, gate, Traffic, _logger);
        PeerIncoming? previous;
        lock (_stateLock)
        {
            if (_isRetired)
            {
                return; // The peer was removed after its handshake.
            }

            previous = _incoming;
            _incoming = incoming;
        }

        try
        {
            if (previous is not null)
            {
                previous.Abort();
                await previous.Finished.ConfigureAwait(false); // Deliver the old connection's frames first.
            }

            Refusals.Forget();
            SetIncoming(incoming, true, gate);
            _nudge.Release(); // The peer is up, so dial it without waiting for the back-off.
            await incoming.RunAsync(_stop.Token).ConfigureAwait(false);
        }
        finally
        {
            SetIncoming(incoming, false, gate);
            incoming.Finish();
        }
    }

    /// <summary>
    /// Closes the outgoing connection after the peer's URL has changed between http and https, but only if the new URL
    /// already works. A peer announces its new scheme before it restarts with that scheme, and the old connection must
    /// stay open until that restart.
    /// </summary>
    private async Task CloseIfServedAsync(PeerOutgoing dialled, Uri url)
    {
        try
        {
            var own = _transport.Options;
            var probe = await PeerHttp.ConnectAsync(url, own.Tls, own.Scope.Scope, _ => true, _stop.Token)
                .ConfigureAwait(false);
            await probe.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is PeerHttpException or OperationCanceledException)
        {
            return;
        }

        dialled.Dispose();
    }

    private async Task DialAsync(PeerGate gate, CancellationToken stop)
    {
        var backOff = PeerLimits.BackOffMin;
        while (!stop.IsCancellationRequested)
        {
            var peer = _peer;
            var wasAsked = _wasAsked;
            var outgoing = await ConnectAsync(peer, gate, stop).ConfigureAwait(false);
            _cannotDial = outgoing is null && wasAsked && _wasAsked;
            if (outgoing is not null)
            {
                _wasAsked = false;
                backOff = PeerLimits.BackOffMin;
                _dialFailures.Forget();
                SetOutgoing(outgoing, peer, gate);
                await outgoing.WaitForCloseAsync(stop).ConfigureAwait(false);
                EndOutgoing(outgoing, gate);
            }

            try
            {
                // Add jitter (50 to 100% of the back-off), so that nodes which disconnected together do not reconnect
                // together.
                var pause = backOff * (0.5 + (Random.Shared.NextDouble() / 2));
                var wasNudged = await _nudge.WaitAsync(pause, stop).ConfigureAwait(false);
                backOff = wasNudged ? PeerLimits.BackOffMin : TimeSpan.FromTicks(
                    Math.Min(backOff.Ticks * 2, PeerLimits.BackOffMax.Ticks));
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    /// <summary>Connects and performs the handshake; returns null on failure.</summary>
    private async Task<PeerOutgoing?> ConnectAsync(ServerMember peer, PeerGate gate, CancellationToken stop)
    {
        Uri[] urls = [.. new[] { peer.PeerUrl, _suggestedUrl, _configuredUrl }.OfType<Uri>().Distinct()];
        if (urls.Length == 0)
        {
            return null; // The peer's address is not known yet.
        }

        var url = urls[_failedDials % urls.Length];
        var failures = url == peer.PeerUrl ? _dialFailures : url == _configuredUrl ? null : _suggestionFailures;
        var dial = new PeerDial(peer, url, _transport.Options, gate);
        try
        {
            var speaker = _transport.SpeakerTo(gate, peer.Node);
            var (socket, stream, _, received) = await dial.ConnectAsync(speaker, stop).ConfigureAwait(false);
            _isRefusedAsStranger = false;
            _hasConnected = true;
            _dialledProcess = received.Process;
            _failedDials = 0;
            if (url == peer.PeerUrl)
            {
                _configuredUrl = null;
                _suggestedUrl = null;
            }
            else
            {
                _logger.PeerMoved(peer.Name, url);
            }

            RememberClientUrls(received.ClientUrls);
            return new PeerOutgoing(socket, stream, url) { OffersReverse = received.IsReverse };
        }
        catch (PeerRefusedException refusal)
        {
            _isRefusedAsStranger = refusal.Verdict is PeerVerdict.NotAMember;
            if (url == peer.PeerUrl)
            {
                var hasMet = gate.HelloTo(peer.Node).RememberedIncarnation != 0;
                _transport.Options.Identity?.OnDialRefused(peer, url, refusal, hasMet, _hasConnected);
            }

            if (failures?.IsWorthLogging(refusal.Message) is true)
            {
                _logger.RefusedByPeer(peer.Name, url, refusal.Message.TrimEnd('.'));
            }
        }
        catch (Exception error) when (error is SocketException or IOException or OperationCanceledException)
        {
            var reason = error is OperationCanceledException
                ? $"no response within {_transport.Options.HandshakeTimeout.TotalSeconds} s"
                : SocketText.Of(error);
            if (!stop.IsCancellationRequested && failures?.IsWorthLogging(reason) is true)
            {
                _logger.DialFailed(peer.Name, url, reason);
            }
        }

        _failedDials++;
        _failedUrl = url == peer.PeerUrl ? url : _failedUrl;
        return null;
    }

    private void SetOutgoing(PeerOutgoing outgoing, ServerMember dialled, PeerGate gate)
    {
        lock (_stateLock)
        {
            if (outgoing.Url != _peer.PeerUrl && dialled.PeerUrl != _peer.PeerUrl)
            {
                outgoing.Dispose(); // The peer's URL changed while this node was dialling the old one.
                return;
            }

            ReplaceOutgoing(outgoing, gate);
        }

        _mayNeedReverse.Release();
    }

    private void EndOutgoing(PeerOutgoing outgoing, PeerGate gate)
    {
        lock (_stateLock)
        {
            if (_outgoing == outgoing)
            {
                _outgoing = null;
                SetUp(false, gate);
            }
        }

        outgoing.Dispose();
    }

    /// <summary>
    /// Switches to a new outgoing connection. Frames sent on the previous connection may have been lost, so the node is
    /// notified through <c>gate</c>. The caller must hold <c>_stateLock</c>.
    /// </summary>
    private void ReplaceOutgoing(PeerOutgoing outgoing, PeerGate gate)
    {
        if (_outgoing is { } previous)
        {
            EndOutgoing(previous, gate);
        }

        _outgoing = outgoing;
        SetUp(_hasIncoming, gate);
    }

    private void SetIncoming(PeerIncoming incoming, bool hasIncoming, PeerGate gate)
    {
        lock (_stateLock)
        {
            if (_incoming != incoming)
            {
                return; // A newer connection has replaced this one.
            }

            _hasIncoming = hasIncoming;
            _wasAsked = false;
            _cannotDial = false;
            _incoming = hasIncoming ? incoming : null;
            SetUp(_outgoing is not null && _hasIncoming, gate);
        }

        if (!hasIncoming)
        {
            _mayNeedReverse.Release();
        }
    }

    /// <summary>
    /// Tells the node through <c>gate</c> that the link went up or down. The caller must hold <c>_stateLock</c>, which
    /// ensures that changes are reported in order and only once.
    /// </summary>
    private void SetUp(bool isUp, PeerGate gate)
    {
        if (isUp == _isUp || _isRetired)
        {
            return;
        }

        _isUp = isUp;
        if (_transport.Stopping.IsCancellationRequested)
        {
            return;
        }

        if (isUp)
        {
            gate.Connected(_peer.Node);
            _logger.PeerConnected(_peer.Name);
        }
        else
        {
            gate.Lost(_peer.Node);
            _logger.PeerLost(_peer.Name);
        }
    }
}

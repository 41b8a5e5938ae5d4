using Kvorum.Node;
using Kvorum.Server.Jobs;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Peers;

/// <summary>
/// Exchanges frames with peers over TCP. This node sends on a connection that it dials to each peer, and receives on
/// the connection that the peer dials.
/// </summary>
#pragma warning disable CA1001 // Its CancellationTokenSource needs no disposal unless a wait handle is requested.
internal sealed class PeerTransport : ITransport
#pragma warning restore CA1001
{
    private readonly PeerTransportOptions _options;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly LogThrottle _strangers;
    private readonly FormerPeers _former;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _peersLock = new();
    private readonly List<Task> _retiring = [];
    private readonly string _clientUrls;

    /// <summary>
    /// The link to each peer. The dictionary is replaced rather than modified, so senders need no lock.
    /// </summary>
    private volatile Dictionary<ulong, PeerLink> _links = [];

    /// <summary>
    /// The links to "guests": nodes whose handshake was accepted although they are not in the peer list. This node
    /// receives from them but never dials them. Guarded by <c>_peersLock</c>.
    /// </summary>
    private readonly Dictionary<ulong, PeerLink> _guests = [];
    private volatile PeerGate? _gate;
    private int _pendingHandshakes;
    private int _httpConnections;
    private long _retiredFramesDropped;
    private long _retiredBytesSent;

    public PeerTransport(PeerTransportOptions options, ILogger logger, TimeProvider time)
    {
        _options = options;
        Jobs = options.Jobs ?? new JobRunner(logger, time);
        _logger = logger;
        _time = time;
        _strangers = new LogThrottle(time);
        _former = new FormerPeers(time);
        _clientUrls = string.Join('\n', options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/')));
        SetLinks(options.Peers);
    }

    public PeerTransportOptions Options => _options;

    /// <summary>
    /// Whether this node's peer port is open. The node starts dialling its peers before that. Until the port is open,
    /// it is normal that peers cannot dial it, so it requests no reverse connections (on which the listening side
    /// sends).
    /// </summary>
    public bool IsListening { get; set; }

    public JobRunner Jobs { get; }

    public CancellationToken Stopping => _stop.Token;

    /// <summary>The outgoing frames that were dropped because there was no connection or its buffer was full.</summary>
    public long FramesDropped =>
        Interlocked.Read(ref _retiredFramesDropped) + _links.Values.Sum(link => link.Traffic.FramesDropped);

    /// <summary>The total size of all frames that have been queued for sending to peers.</summary>
    public long BytesSent =>
        Interlocked.Read(ref _retiredBytesSent) + _links.Values.Sum(link => link.Traffic.BytesSent);

    /// <summary>The counters of each current peer.</summary>
    public (ulong Peer, PeerTraffic Traffic)[] Traffic => [.. _links.Select(pair => (pair.Key, pair.Value.Traffic))];

    /// <summary>Peers with a working connection in both directions.</summary>
    public int ConnectedCount => _links.Values.Count(link => link.IsUp);

    public bool HasDialledAll => _links.Values.All(link => link.WasDialled);

    /// <summary>Encodes this node's half of a handshake: its hello and the text block that follows.</summary>
    public byte[] SpeakerTo(PeerGate gate, ulong peer, bool isReverse = false) => PeerWire.EncodeSpeaker(
        gate.HelloTo(peer), _clientUrls, isReverse, _options.Identity?.Line,
        _options.Identity is { } identity ? new DirectoryLine(identity.PeerUrl, gate.Incarnations()) : null,
        _options.Scope);

    /// <summary>The client URLs in the peer's last handshake; empty before the first.</summary>
    public IReadOnlyList<string> ClientUrlsOf(ulong peer) =>
        _links.TryGetValue(peer, out var link) ? link.ClientUrls : [];

    /// <summary>Returns the peer's URL; null if it is unknown.</summary>
    public Uri? PeerUrlOf(ulong peer) => _links.TryGetValue(peer, out var link) ? link.PeerUrl : null;

    /// <summary>
    /// Returns the names of the peers that reject this node as a non-member, if they are a majority of the peers and no
    /// link is up; otherwise an empty list. The result can be transient, because peers may not yet know of a new
    /// member.
    /// </summary>
    public IReadOnlyList<string> ThoseWhoDisownThisNode()
    {
        var links = _links.Values;
        string[] names =
        [
            .. links.Where(link => link.IsRefusedAsStranger).Select(link => link.Peer.Name)
                .Order(StringComparer.Ordinal),
        ];
        return names.Length * 2 > links.Count && !links.Any(link => link.IsUp) ? names : [];
    }

    public void Send(ulong peer, ReadOnlySpan<byte> frame)
    {
        ArgumentOutOfRangeException.ThrowIfZero(frame.Length);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(frame.Length, PeerLimits.FrameBytesMax);
        if (_links.TryGetValue(peer, out var link))
        {
            link.Send(frame);
        }
    }

    public void Reset(ulong peer)
    {
        if (_links.TryGetValue(peer, out var link))
        {
            link.Reset();
        }
    }

    public void SetPeers(IReadOnlyList<MemberAddress> peers)
    {
        var known = _links;
        SetLinks(
        [
            .. peers.Where(peer => peer.Node != _options.Node)
                .DistinctBy(peer => peer.Node)
                .Select(peer => MemberOf(peer, known)),
        ]);
    }

    public void SuggestPeerUrl(ulong peer, string peerUrl)
    {
        if (_links.TryGetValue(peer, out var link) && Uri.TryCreate(peerUrl, UriKind.Absolute, out var url)
            && url is { Scheme: "http" or "https", Port: > 0 })
        {
            link.Suggest(url);
        }
    }

    public void Start(PeerGate gate)
    {
        lock (_peersLock)
        {
            if (_gate is not null)
            {
                throw new InvalidOperationException("The transport has already started.");
            }

            _gate = gate;
            foreach (var link in _links.Values)
            {
                link.StartDialling(gate);
            }
        }
    }

    public async ValueTask StopAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        Task[] retiring;
        PeerLink[] links;
        lock (_peersLock)
        {
            links = [.. _links.Values, .. _guests.Values];
            retiring = [.. _retiring];
        }

        foreach (var link in links)
        {
            await link.StopAsync().ConfigureAwait(false);
        }

        await Task.WhenAll(retiring).ConfigureAwait(false);
    }

    /// <summary>Serves one accepted connection: handshake, then frames or HTTP until it breaks.</summary>
    public async Task AcceptAsync(ConnectionContext connection, ConnectionDelegate http)
    {
        var from = connection.RemoteEndPoint?.ToString() ?? "an unknown address";
        Func<Task>? serve;
        try
        {
            if (Interlocked.Increment(ref _pendingHandshakes) > PeerLimits.PendingHandshakesMax)
            {
                if (_strangers.IsWorthLogging("too many handshakes"))
                {
                    _logger.TooManyHandshakes(PeerLimits.PendingHandshakesMax, from);
                }

                return;
            }

            serve = await GreetAsync(connection, from, http).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _pendingHandshakes);
        }

        if (serve is not null)
        {
            await serve().ConfigureAwait(false);
        }
    }

    /// <summary>The listener's half of the handshake.</summary>
    /// <returns>The function that serves the connection after the handshake; null if it must be closed.</returns>
    private async Task<Func<Task>?> GreetAsync(ConnectionContext connection, string from, ConnectionDelegate http)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token, connection.ConnectionClosed);
        deadline.CancelAfter(_options.HandshakeTimeout);
        try
        {
            PeerSocketOptions.Apply(connection);
            var received = await PeerHandshake.ReadSpeakerAsync(connection.Transport.Input, deadline.Token)
                .ConfigureAwait(false);
            if (received is { Error: null } && received.Hello == PeerHandshake.WhoIsThere && _gate is { } gate)
            {
                var own = SpeakerTo(gate, 0);
                if (received.ClientUrls == PeerHttp.Request)
                {
                    return () => ServeHttpAsync(connection, own, http);
                }

                var introduction = PeerWire.EncodeResponse(PeerVerdict.Introduction, own);
                await connection.Transport.Output.WriteAsync(introduction, deadline.Token).ConfigureAwait(false);
                return null;
            }

            var (verdict, reason) = await CheckHelloAsync(received).ConfigureAwait(false);
            if (verdict is not PeerVerdict.Welcome)
            {
                _options.Identity?.OnCallerRefused(received, verdict);
                LogRefusal(from, received.Error is null ? received.Hello.Node : null, IdentityExchange.TextOf(reason));
                if (received.IsPeer)
                {
                    var refusal = PeerWire.EncodeResponse(verdict, PeerWire.EncodeText(reason));
                    await connection.Transport.Output.WriteAsync(refusal, deadline.Token).ConfigureAwait(false);
                }

                return null;
            }

            return await WelcomeAsync(connection, from, received, deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            if (!_stop.IsCancellationRequested && !connection.ConnectionClosed.IsCancellationRequested)
            {
                LogRefusal(from, null, $"no handshake within {_options.HandshakeTimeout.TotalSeconds} s");
            }
        }
        catch (IOException)
        {
            // The connection was closed during the handshake. It is up to the dialler to retry.
        }

        return null;
    }

    private async Task<Func<Task>?> WelcomeAsync(
        ConnectionContext connection, string from, ReceivedHello received, CancellationToken cancel)
    {
        if (LinkOf(received.Hello.Node) is not { } link)
        {
            if (_strangers.IsWorthLogging("too many unknown peers"))
            {
                _logger.TooManyGuests(PeerLimits.GuestsMax, from);
            }

            return null;
        }

        // _gate is not null, because its Judge method has just accepted the peer's handshake.
        var gate = _gate!;
        var output = connection.Transport.Output;
        if (received.IsReverse && !link.TryAcceptReverse())
        {
            var refusal = PeerWire.EncodeResponse(
                PeerVerdict.NotReady, PeerWire.EncodeText("the node dials by itself"));
            await output.WriteAsync(refusal, cancel).ConfigureAwait(false);
            return null;
        }

        link.RememberClientUrls(received.ClientUrls);
        var speaker = SpeakerTo(gate, received.Hello.Node, isReverse: true);
        await output.WriteAsync(PeerWire.EncodeResponse(PeerVerdict.Welcome, speaker), cancel).ConfigureAwait(false);
        return received.IsReverse
            ? () => link.SendReverseAsync(connection, gate)
            : () => link.ReceiveAsync(connection.Transport.Input, connection.Abort, gate);
    }

    private async Task ServeHttpAsync(ConnectionContext connection, byte[] speaker, ConnectionDelegate http)
    {
        try
        {
            var isAdmitted = Interlocked.Increment(ref _httpConnections) <= PeerLimits.HttpConnectionsMax;
            var response = isAdmitted
                ? PeerWire.EncodeResponse(PeerVerdict.Http, speaker)
                : PeerWire.EncodeResponse(PeerVerdict.NotReady, PeerWire.EncodeText("too many requests from members"));
            using var abort = _stop.Token.Register(connection.Abort);
            await connection.Transport.Output.WriteAsync(response, CancellationToken.None).ConfigureAwait(false);
            if (isAdmitted)
            {
                connection.Features.GetRequiredFeature<PeerConnection>().WritesAsynchronously = true;
                await http(connection).ConfigureAwait(false);
            }
        }
        catch (IOException)
        {
            // The other end disconnected.
        }
        finally
        {
            Interlocked.Decrement(ref _httpConnections);
        }
    }

    private async Task<(PeerVerdict Verdict, string Reason)> CheckHelloAsync(ReceivedHello received)
    {
        if (received.Error is { } error)
        {
            return (received.ErrorVerdict, error);
        }

        if (_gate is not { } gate || _stop.IsCancellationRequested)
        {
            return (PeerVerdict.NotReady, "the node is starting or stopping");
        }

        var (verdict, reason) = PeerHandshake.Examine(received, _options);
        if (verdict is PeerVerdict.OtherCluster
            && _options.Identity?.RespondToOtherCluster(received.Hello) is { } claim)
        {
            return claim;
        }

        if (verdict is not PeerVerdict.Welcome)
        {
            return (verdict, reason);
        }

        // Check for a second process with the same member id before calling gate.Judge. If that process runs on an
        // older copy of the member's directory, Judge would conclude that the member lost data, and withdraw its right
        // to vote.
        if (_links.GetValueOrDefault(received.Hello.Node) is { } link
            && link.UrlOfOtherProcess(received.Process) is { } url)
        {
            return (PeerVerdict.Duplicate,
                $"another process of node {link.Peer.Name} is still connected at {url}"
                + IdentityExchange.DuplicateMarker + MemberUrl.Stored(url));
        }

        if (await Task.Run(() => gate.IsForeign(received.Hello, received.Directory.Incarnations)).ConfigureAwait(false))
        {
            return (PeerVerdict.Foreign, PeerHandshake.ForeignText);
        }

        // gate.Judge may block on a disk write, so call it on another thread.
        var refusal = await Task.Run(() => gate.Judge(received.Hello)).ConfigureAwait(false);
        if (refusal is null)
        {
            return (PeerVerdict.Welcome, "");
        }

        // Check the text of the refusal to find out whether the peer's removal from the cluster is committed. The
        // peer's absence from _links does not prove that, because links are also removed for other reasons.
        var isRemoved = refusal.Contains(PeerIncarnationStore.RemovedText, StringComparison.Ordinal);
        var text = isRemoved
            ? (_former.WhyRemoved(received.Hello.Node) ?? refusal) + IdentityExchange.RemovedLine
            : refusal;
        return _links.ContainsKey(received.Hello.Node)
            ? (PeerVerdict.RefusedByNode, refusal)
            : (PeerVerdict.NotAMember, text);
    }

    private void LogRefusal(string from, ulong? peer, string reason)
    {
        var repeated = peer is not { } node ? _strangers
            : _links.TryGetValue(node, out var link) ? link.Refusals
            : _former.RefusalsOf(node) ?? _strangers;
        if (repeated.IsWorthLogging(reason))
        {
            _logger.RefusedPeer(from, reason);
        }
    }

    /// <summary>
    /// Returns the link to a node. If the node is a guest (accepted although it is not in the peer list), this creates
    /// the link on first use, or returns null if there are too many guests.
    /// </summary>
    private PeerLink? LinkOf(ulong node)
    {
        lock (_peersLock)
        {
            if (_links.TryGetValue(node, out var link) || _guests.TryGetValue(node, out link))
            {
                return link;
            }

            if (_guests.Count == PeerLimits.GuestsMax)
            {
                return null;
            }

            var name = node.ToString("x16", null);
            link = new PeerLink(new ServerMember(name, node, PeerUrl: null), this, _logger, _time);
            _guests.Add(node, link);
            return link;
        }
    }

    /// <summary>
    /// Converts a <c>MemberAddress</c> to a <c>ServerMember</c>. If the address lacks a name or a URL, the previously
    /// known one is used.
    /// </summary>
    private ServerMember MemberOf(MemberAddress peer, Dictionary<ulong, PeerLink> known)
    {
        var before = known.TryGetValue(peer.Node, out var link)
            ? link.Peer
            : _options.Peers.FirstOrDefault(other => other.Node == peer.Node);
        var name = peer.Name.Length > 0 ? peer.Name : before?.Name ?? peer.Node.ToString("x16", null);
        var url = Uri.TryCreate(peer.PeerUrl, UriKind.Absolute, out var parsed) ? parsed : before?.PeerUrl;
        return new ServerMember(name, peer.Node, url);
    }

    private void SetLinks(IReadOnlyList<ServerMember> peers)
    {
        lock (_peersLock)
        {
            var before = _links;
            var links = new Dictionary<ulong, PeerLink>(peers.Count);
            var added = new List<PeerLink>();
            foreach (var peer in peers)
            {
                if (before.TryGetValue(peer.Node, out var link))
                {
                    link.Move(peer);
                }
                else
                {
                    link = new PeerLink(peer, this, _logger, _time);
                    added.Add(link);
                    _former.Forget(peer.Node);
                }

                links.Add(peer.Node, link);
            }

            _links = links;
            _retiring.RemoveAll(task => task.IsCompleted);

            // Disconnect the guests: nodes that were accepted although they were not in the old peer list. They will
            // dial again, and are then checked against the new membership.
            _retiring.AddRange(_guests.Values.Select(guest => guest.RetireAsync(_gate)));
            _guests.Clear();
            foreach (var (node, link) in before.Where(pair => !links.ContainsKey(pair.Key)))
            {
                _logger.PeerRemoved(link.Peer.Name);
                _former.Remember(node, link.Peer.Name);
                Interlocked.Add(ref _retiredFramesDropped, link.Traffic.FramesDropped);
                Interlocked.Add(ref _retiredBytesSent, link.Traffic.BytesSent);
                _retiring.Add(link.RetireAsync(_gate));
            }

            if (_gate is { } gate)
            {
                added.ForEach(link => link.StartDialling(gate));
            }
        }
    }
}

namespace Kvorum.Node;

/// <summary>Carries opaque frames of bytes between nodes.</summary>
/// <remarks>
/// Frames to one peer arrive in the order sent, but may be lost when a connection breaks. Node ids are plain numbers,
/// so that a transport does not depend on Raft's types. A transport delivers the whole <see cref="PeerHello"/>, and
/// calls <see cref="PeerGate.Connected"/> for every connection.
/// </remarks>
internal interface ITransport
{
    /// <summary>
    /// Copies one frame into the send queue and returns immediately. The frame is silently dropped if there is no
    /// connection or the queue is full, since the protocol tolerates loss. Thread-safe.
    /// </summary>
    void Send(ulong peer, ReadOnlySpan<byte> frame);

    /// <summary>
    /// Aborts the connection to a peer, discards as many undelivered frames as possible, and reconnects. It is called
    /// when the leader stops responding. Clients have then been told that their forwarded requests have an unknown
    /// outcome, and those requests should not be executed later when the network recovers. Thread-safe and
    /// non-blocking.
    /// </summary>
    void Reset(ulong peer);

    /// <summary>
    /// Starts dialling peers and accepting their connections. Incoming data goes to <paramref name="gate"/>.
    /// </summary>
    void Start(PeerGate gate);

    /// <summary>
    /// Sets the peers to dial and accept, excluding this node, and closes connections to any others. It is called
    /// before <see cref="Start"/> and after every membership change. To repeat all handshakes, the node passes an empty
    /// list and then the full one. Thread-safe.
    /// </summary>
    /// <remarks>
    /// If a member's address is unknown, its name and URL are empty, and the transport keeps any address that it
    /// already has. The transport must also pass handshakes from this cluster's nodes that are not in the list to
    /// <see cref="PeerGate.Judge"/>, and deliver their frames if they are accepted. The reason is that the list of a
    /// joining or lagging node may not include the leader yet.
    /// </remarks>
    void SetPeers(IReadOnlyList<MemberAddress> peers);

    /// <summary>
    /// Suggests a URL that a peer reported as its own. The peer may really have moved there, but it may also have taken
    /// the URL from an outdated log. The transport should therefore try this URL only while the URL from
    /// <see cref="SetPeers"/> fails. Thread-safe and non-blocking.
    /// </summary>
    void SuggestPeerUrl(ulong peer, string peerUrl)
    {
    }

    /// <summary>Closes every connection; nothing is delivered afterwards.</summary>
    ValueTask StopAsync();
}

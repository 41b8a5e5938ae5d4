namespace Kvorum.Node;

/// <summary>Carries opaque frames of bytes between nodes.</summary>
/// <remarks>
/// Frames to one peer arrive in the order sent, but may be lost when a connection breaks. Node ids are plain numbers,
/// so that a transport does not depend on Raft's types.
/// </remarks>
public interface ITransport
{
    /// <summary>
    /// Whether <see cref="PeerHello.Versions"/> reaches the peer. Without it every peer looks like an old build, so the
    /// cluster stays at version 1.
    /// </summary>
    bool CarriesVersions => false;

    /// <summary>
    /// Whether <see cref="PeerGate.Connected"/> is called for every connection. A follower then holds writes,
    /// membership changes and transfers until it is connected to the leader, instead of sending them to be dropped.
    /// </summary>
    bool ReportsConnections => false;

    /// <summary>
    /// Copies one frame into the send queue and returns immediately. The frame is silently dropped if there is no
    /// connection or the queue is full, since the protocol tolerates loss. Thread-safe.
    /// </summary>
    void Send(ulong peer, ReadOnlySpan<byte> frame);

    /// <summary>
    /// Aborts the connection to a peer, discarding undelivered frames as far as possible, and reconnects. It is called
    /// when a leader goes silent, so that requests already reported as having an unknown outcome are not executed when
    /// the network recovers. Thread-safe and non-blocking.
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
    /// A member with an unknown address has an empty name and URL, and the transport keeps any address that it has. A
    /// hello from an unlisted node of this cluster must still go to <see cref="PeerGate.Judge"/>, and if it is
    /// accepted, its frames must be delivered: a joining or lagging node may not know the leader yet.
    /// </remarks>
    void SetPeers(IReadOnlyList<MemberAddress> peers);

    /// <summary>
    /// Suggests a URL that a peer reported for itself. The peer may have moved, or its log may be outdated, so try this
    /// URL only while the one from <see cref="SetPeers"/> fails. Thread-safe and non-blocking.
    /// </summary>
    void SuggestPeerUrl(ulong peer, string peerUrl)
    {
    }

    /// <summary>Closes every connection; nothing is delivered afterwards.</summary>
    ValueTask StopAsync();
}

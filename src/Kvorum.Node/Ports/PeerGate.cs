namespace Kvorum.Node;

/// <summary>
/// The interface through which a transport talks to the node. The transport uses it to deliver frames from peers, and
/// to ask whether to accept a connection. Thread-safe.
/// </summary>
internal sealed class PeerGate
{
    /// <summary>
    /// The largest frame while commands stay within the default limits: 4 MiB, which is one entry plus headroom.
    /// </summary>
    public const int FrameBytesMax = 4 * 1024 * 1024;

    /// <summary>
    /// The largest frame that is accepted or sent: 48 MiB, enough for a command at the highest configurable size limit.
    /// </summary>
    public const int LargeFrameBytesMax = 48 * 1024 * 1024;

    /// <summary>
    /// A transport calls <see cref="Progress"/> each time this many bytes of an incomplete frame have arrived. The
    /// value, 16 KiB, is the size of the largest TLS record. If a link carries fewer bytes within an election timeout,
    /// the peer is treated as not responding.
    /// </summary>
    public const int ProgressBytes = 16 * 1024;

    private readonly Func<ulong, PeerHello> _helloTo;
    private readonly Func<PeerHello, string?> _judge;
    private readonly Action<ulong, bool> _onConnection;
    private readonly Func<ulong, ReadOnlyMemory<byte>, bool> _onFrame;
    private readonly Action<ulong> _onProgress;

    /// <summary>Takes the node's operations as delegates, so that a transport can be tested without a node.</summary>
    internal PeerGate(
        Func<ulong, PeerHello> helloTo,
        Func<PeerHello, string?> judge,
        Action<ulong, bool> onConnection,
        Func<ulong, ReadOnlyMemory<byte>, bool> onFrame,
        Action<ulong> onProgress)
    {
        _helloTo = helloTo;
        _judge = judge;
        _onConnection = onConnection;
        _onFrame = onFrame;
        _onProgress = onProgress;
    }

    /// <summary>
    /// Returns the incarnations of this node and of each peer that has connected. An incarnation is the random id of a
    /// node's data directory.
    /// </summary>
    internal Func<IReadOnlyList<ulong>> Incarnations { get; init; } = () => [];

    /// <summary>
    /// Decides whether a peer belongs to a different cluster that happens to have the same cluster and node ids. It
    /// takes the peer's handshake message and the incarnations (data directory ids) that the peer sent. A transport
    /// that exchanges incarnations calls it before <see cref="Judge"/>. It may block.
    /// </summary>
    internal Func<PeerHello, IReadOnlyList<ulong>, bool> IsForeign { get; init; } = (_, _) => false;

    /// <summary>Returns the handshake message to send to <paramref name="peer"/>.</summary>
    public PeerHello HelloTo(ulong peer) => _helloTo(peer);

    /// <summary>
    /// Checks a peer's handshake message. On the peer's first connection, it durably records the id of the peer's data
    /// directory, so it may block on disk I/O.
    /// </summary>
    /// <returns>Null to accept the connection; otherwise the reason to close it, which is already logged.</returns>
    public string? Judge(in PeerHello hello) => _judge(hello);

    /// <summary>Reports that the connection to the peer works in both directions.</summary>
    public void Connected(ulong peer) => _onConnection(peer, true);

    /// <summary>Reports that the connection to the peer broke. Call it once per break.</summary>
    public void Lost(ulong peer) => _onConnection(peer, false);

    /// <summary>
    /// Delivers a complete frame. The node keeps a reference to <paramref name="frame"/>, so its buffer must not be
    /// reused.
    /// </summary>
    /// <returns>
    /// False if the frame is not a valid message from that peer. The transport must then close the connection.
    /// </returns>
    public bool Receive(ulong peer, ReadOnlyMemory<byte> frame) => _onFrame(peer, frame);

    /// <summary>
    /// Reports that another <see cref="ProgressBytes"/> bytes of an incomplete frame have arrived. Without these calls,
    /// a frame that takes longer than the election timeout to arrive would cause an election.
    /// </summary>
    public void Progress(ulong peer) => _onProgress(peer);

    /// <summary>
    /// Returns a copy of this gate that simulates packet loss: it silently drops a peer's frames while
    /// <paramref name="isLost"/> returns true for that peer.
    /// </summary>
    public PeerGate Losing(Func<ulong, bool> isLost) => new(
        _helloTo, _judge, _onConnection, (peer, frame) => isLost(peer) || _onFrame(peer, frame),
        peer =>
        {
            if (!isLost(peer))
            {
                _onProgress(peer);
            }
        })
    {
        Incarnations = Incarnations,
        IsForeign = IsForeign,
    };
}

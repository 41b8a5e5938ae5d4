namespace Kvorum.Node;

/// <summary>Where a transport delivers what comes from peers, and asks whom to let in. Any thread.</summary>
public sealed class PeerGate
{
    /// <summary>
    /// The largest frame, in bytes, while commands keep the default limits: 4 MiB (one entry, plus room).
    /// </summary>
    public const int FrameBytesMax = 4 * 1024 * 1024;

    /// <summary>The largest frame accepted or sent, in bytes: 48 MiB, for a command at the ceiling.</summary>
    public const int LargeFrameBytesMax = 48 * 1024 * 1024;

    /// <summary>
    /// The bytes of an incomplete frame for which <see cref="Progress"/> is called: 16 KiB, the largest TLS record. A
    /// link that carries less in an election timeout counts as silent.
    /// </summary>
    public const int ProgressBytes = 16 * 1024;

    private readonly Func<ulong, PeerHello> _helloTo;
    private readonly Func<PeerHello, string?> _judge;
    private readonly Action<ulong, bool> _onConnection;
    private readonly Func<ulong, ReadOnlyMemory<byte>, bool> _onFrame;
    private readonly Action<ulong> _onProgress;

    /// <summary>The node in five functions, so that a transport can be tested without one.</summary>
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

    /// <summary>Returns the incarnations of this directory and of the peers that it has met.</summary>
    internal Func<IReadOnlyList<ulong>> Incarnations { get; init; } = () => [];

    /// <summary>
    /// Decides from a peer's hello and incarnations whether its log belongs to another history. A transport that
    /// carries the incarnations calls it before <see cref="Judge"/>. May block.
    /// </summary>
    internal Func<PeerHello, IReadOnlyList<ulong>, bool> IsForeign { get; init; } = (_, _) => false;

    /// <summary>The hello to send to <paramref name="peer"/>.</summary>
    public PeerHello HelloTo(ulong peer) => _helloTo(peer);

    /// <summary>
    /// Judges the hello a peer sent, durably remembering its incarnation at the first meeting. May block in I/O.
    /// </summary>
    /// <returns>Null to go on, else why the connection must be closed (already logged).</returns>
    public string? Judge(in PeerHello hello) => _judge(hello);

    /// <summary>A connection to the peer works in both directions now.</summary>
    public void Connected(ulong peer) => _onConnection(peer, true);

    /// <summary>The connection to the peer broke; said once per break.</summary>
    public void Lost(ulong peer) => _onConnection(peer, false);

    /// <summary>A whole frame came. The gate keeps <paramref name="frame"/>: its buffer must not be reused.</summary>
    /// <returns>False when the bytes are no message: close the connection.</returns>
    public bool Receive(ulong peer, ReadOnlyMemory<byte> frame) => _onFrame(peer, frame);

    /// <summary>
    /// Another <see cref="ProgressBytes"/> of an incomplete frame have arrived. Without these calls, a frame that takes
    /// longer than the election timeout causes an election.
    /// </summary>
    public void Progress(ulong peer) => _onProgress(peer);

    /// <summary>
    /// The same gate, where frames of a peer are lost as on their way while <paramref name="isLost"/> says so of it.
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

using Kvorum.Node;

namespace Kvorum.Server.Settings;

/// <summary>The limits and timeouts of the peer protocol.</summary>
internal static class PeerLimits
{
    /// <summary>
    /// The maximum bytes queued for one peer. Further frames are dropped and counted, which is safe because Raft
    /// retransmits.
    /// </summary>
    public static readonly int OutgoingBytesMax =
        new MemoryShares(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, long.MaxValue).PeerBufferBytes;

    /// <summary>A buffer that grew beyond this size in a burst is released once less than half of it is used.</summary>
    public const int IdleBufferBytesMax = 1024 * 1024;

    public const int InitialBufferBytes = 64 * 1024;

    /// <summary>
    /// The maximum size of a handshake's text block, which holds client URLs or the reason for a refusal.
    /// </summary>
    public const int TextBytesMax = 2048;

    public const int FrameBytesMax = PeerGate.LargeFrameBytesMax;

    /// <summary>The maximum number of unfinished handshakes on the peer port.</summary>
    public const int PendingHandshakesMax = 32;

    /// <summary>The maximum number of peer port connections that carry other members' HTTP requests.</summary>
    public const int HttpConnectionsMax = 64;

    /// <summary>
    /// The maximum total connections to the peer port. It is high enough that handshakes and HTTP cannot crowd out Raft
    /// connections.
    /// </summary>
    public const int ConnectionsMax = 128 + HttpConnectionsMax;

    /// <summary>The maximum number of connected nodes that are not known peers.</summary>
    public const int GuestsMax = 32;

    /// <summary>The maximum number of removed peers whose names are remembered.</summary>
    public const int FormerPeersMax = 64;

    /// <summary>The total time allowed for connecting and exchanging handshake messages.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The limit for resolving a peer's name. By default, each silent name server costs 5 s.</summary>
    public static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(12);

    public static readonly TimeSpan BackOffMin = TimeSpan.FromMilliseconds(20);

    public static readonly TimeSpan BackOffMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long this node waits for a peer to connect to it before it opens a reverse connection. That is a connection
    /// that this node opens, but on which the peer sends.
    /// </summary>
    public static readonly TimeSpan ReversePauseMin = TimeSpan.FromMilliseconds(100);

    /// <summary>The same failure of the same peer is logged again after this long.</summary>
    public static readonly TimeSpan RepeatLogAfter = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The idle time in seconds before the first TCP keep-alive probe. Further probes follow every second.
    /// </summary>
    public const int KeepAliveSeconds = 2;

    /// <summary>
    /// The number of unanswered TCP keep-alive probes after which the connection is considered half-open and is closed.
    /// </summary>
    public const int KeepAliveProbesMax = 3;

    /// <summary>A connection is closed if sent data stays unacknowledged for this long (TCP_USER_TIMEOUT).</summary>
    public const int UnacknowledgedMillisecondsMax = 5000;
}

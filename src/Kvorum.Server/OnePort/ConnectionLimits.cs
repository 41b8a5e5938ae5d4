namespace Kvorum.Server.OnePort;

/// <summary>The timeouts after which a client connection is closed. As in etcd, idle connections stay open.</summary>
internal static class ConnectionLimits
{
    /// <summary>
    /// The idle time before the first TCP keep-alive probe. Including the probes, a dead host is detected in a minute.
    /// </summary>
    public const int KeepAliveIdleSeconds = 30;

    public const int KeepAliveIntervalSeconds = 5;

    public const int KeepAliveProbesMax = 6;

    public const int BodyBytesPerSecondMin = 240;

    /// <summary>
    /// The idle time before the server sends an HTTP/2 ping, which detects a client that has disappeared behind a
    /// proxy. The time is long because a ping is answered by the client's process, not by its kernel, and that process
    /// might only be paused.
    /// </summary>
    public static readonly TimeSpan PingDelay = TimeSpan.FromMinutes(4);

    public static readonly TimeSpan PingTimeout = TimeSpan.FromMinutes(1);

    /// <summary>How long a request body may stall, as it does while TCP retransmits on a lossy link.</summary>
    public static readonly TimeSpan RequestBodyGrace = TimeSpan.FromSeconds(30);

    /// <summary>How long a response may take after the client has shut down its sending side.</summary>
    public static readonly TimeSpan HalfCloseGrace = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a client may be silent while it receives its last response, after a detached node's GOAWAY. Some
    /// clients, such as grpc-java, never close first, so their connections count against the limits for this time.
    /// </summary>
    public static readonly TimeSpan Linger = TimeSpan.FromSeconds(10);
}

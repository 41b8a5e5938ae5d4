namespace Kvorum.Server;

/// <summary>Every limit of the client port and of the options, with its unit.</summary>
internal static class ServerLimits
{
    public const int MembersMax = 16;

    /// <summary>
    /// What Kestrel reads at most, unless a route lifts it to apply <see cref="RequestLimits"/> with a clear error.
    /// </summary>
    public const long RequestBodyBytesMax = 4 * 1024 * 1024;

    public const int ClientConnectionsMax = 20_000;

    /// <summary>How often a WebSocket is pinged, and how long it may take to answer.</summary>
    public static readonly TimeSpan WebSocketPingInterval = TimeSpan.FromSeconds(30);

    public const int RequestHeadersMax = 256;

    public const int RequestHeadersBytesMax = 32 * 1024;

    public static readonly TimeSpan RequestHeadersTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Bytes read from a client's socket ahead of the web server; the kernel buffers the rest.</summary>
    public const int SocketBufferBytes = 16 * 1024;

    /// <summary>A large response is encoded and handed to the web server in slices of this many bytes.</summary>
    public const int SliceBytes = 32 * 1024;

    /// <summary>The slowest transfer that may hold reserved memory while memory is scarce.</summary>
    public const int TransferBytesPerSecondMin = 64 * 1024;

    /// <summary>How far the sender of a body may fall behind that rate.</summary>
    public static readonly TimeSpan SenderGrace = TimeSpan.FromSeconds(5);

    /// <summary>The same for the reader of a response, which may be busy with something else.</summary>
    public static readonly TimeSpan ReaderGrace = TimeSpan.FromSeconds(30);

    /// <summary>How long the running requests may take to end when the server stops.</summary>
    public static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a leader that stops looks for a successor.</summary>
    public static readonly TimeSpan HandOverTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a node that joins looks for a member that takes it in.</summary>
    public static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(60);

    /// <summary>One question to one member.</summary>
    public static readonly TimeSpan JoinAttemptTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Between two rounds over all members that could take a node in.</summary>
    public static readonly TimeSpan JoinPause = TimeSpan.FromMilliseconds(250);

    /// <summary>A member that was asked may not have heard yet of one that was just added.</summary>
    public static readonly TimeSpan MemberNewsTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The largest answer to such a question.</summary>
    public const int JoinAnswerBytesMax = 1024 * 1024;

    /// <summary>How often an idle leader measures the way to its peers and back.</summary>
    public static readonly TimeSpan RoundTripInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Half of the memory the runtime may use (less than the machine's in a container): snapshots, the newest part of
    /// the log and requests need the rest.
    /// </summary>
    public static long EngineBytesDefault => Math.Max(1, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2);

    /// <summary>
    /// For the <see cref="MemoryBudget"/>: a sixth of that memory beyond 64 MiB.
    /// </summary>
    public static long BudgetBytesDefault => BudgetBytesOf(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    public static long BudgetBytesOf(long heapBytes) => Math.Max(8 << 20, (heapBytes - (64 << 20)) / 6);

    public static readonly TimeSpan WatchProgressIntervalDefault = TimeSpan.FromMinutes(10);

    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(10);

    public static readonly TimeSpan ElectionTimeoutMax = TimeSpan.FromSeconds(50);

    public static readonly TimeSpan RequestTimeoutMax = TimeSpan.FromMinutes(5);
}

using Kvorum.Server.Load;

namespace Kvorum.Server.Settings;

/// <summary>The limits and timeouts of the client port and the server's options.</summary>
internal static class ServerLimits
{
    public const int MembersMax = 16;

    /// <summary>
    /// Kestrel's body size limit. A route may disable it to apply <see cref="RequestLimits"/> with a clearer error.
    /// </summary>
    public const long RequestBodyBytesMax = 4 * 1024 * 1024;

    public const int ClientConnectionsMax = 20_000;

    /// <summary>The interval between WebSocket pings, and the timeout for each pong.</summary>
    public static readonly TimeSpan WebSocketPingInterval = TimeSpan.FromSeconds(30);

    public const int RequestHeadersMax = 256;

    public const int RequestHeadersBytesMax = 32 * 1024;

    public static readonly TimeSpan RequestHeadersTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The maximum bytes read from a client's socket before the web server consumes them. The kernel buffers the rest.
    /// </summary>
    public const int SocketBufferBytes = 16 * 1024;

    /// <summary>A large response is encoded and handed to the web server in slices of this many bytes.</summary>
    public const int SliceBytes = 32 * 1024;

    /// <summary>
    /// The minimum rate at which a client must send or read data while memory is scarce. A slower client loses the
    /// memory that is reserved for its transfer.
    /// </summary>
    public const int TransferBytesPerSecondMin = 64 * 1024;

    /// <summary>
    /// The time by which a client that is sending a request body may lag behind the minimum transfer rate.
    /// </summary>
    public static readonly TimeSpan SenderGrace = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time by which a client that is reading a response may lag behind the minimum transfer rate. It is longer
    /// than <see cref="SenderGrace"/>, because the client may be busy.
    /// </summary>
    public static readonly TimeSpan ReaderGrace = TimeSpan.FromSeconds(30);

    /// <summary>How long the running requests may take to end when the server stops.</summary>
    public static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a stopping leader tries to transfer leadership.</summary>
    public static readonly TimeSpan LeadershipTransferTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a joining node tries to find a member that admits it.</summary>
    public static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(60);

    /// <summary>The timeout of one join request to one member.</summary>
    public static readonly TimeSpan JoinAttemptTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The pause between two rounds of join requests to all members.</summary>
    public static readonly TimeSpan JoinPause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long a newly added node keeps retrying when a member's response does not list it. That member may not have
    /// applied the membership change yet.
    /// </summary>
    public static readonly TimeSpan MembershipLagTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The maximum size of the response to a join request.</summary>
    public const int JoinResponseBytesMax = 1024 * 1024;

    /// <summary>How often an idle leader measures the round-trip time to its peers.</summary>
    public static readonly TimeSpan RoundTripInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The default storage quota: half of the memory that the runtime may use, which in a container is less than the
    /// machine's. Snapshots, the log's tail and requests need the rest.
    /// </summary>
    public static long EngineBytesDefault => Math.Max(1, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2);

    /// <summary>
    /// The default size of the <see cref="MemoryBudget"/>: the memory that the runtime may use, minus 64 MiB, divided
    /// by six. It is at least 8 MiB.
    /// </summary>
    public static long BudgetBytesDefault => BudgetBytesOf(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    public static long BudgetBytesOf(long heapBytes) => Math.Max(8 << 20, (heapBytes - (64 << 20)) / 6);

    /// <summary>
    /// Returns the data that each of several nodes can hold in one machine's memory. A sixteenth and 88 MiB are left
    /// for the rest of each process.
    /// </summary>
    /// <param name="usableBytes">
    /// The runtime's high memory load threshold. It follows the machine or container, whereas a heap limit is each
    /// node's own.
    /// </param>
    public static long MachineShareOf(long usableBytes, int nodes) =>
        Math.Max(8 << 20, (usableBytes / nodes / 16 * 15) - (88 << 20));

    public static readonly TimeSpan WatchProgressIntervalDefault = TimeSpan.FromMinutes(10);

    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(10);

    public static readonly TimeSpan ElectionTimeoutMax = TimeSpan.FromSeconds(50);

    public static readonly TimeSpan RequestTimeoutMax = TimeSpan.FromMinutes(5);
}

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>The dashboard's limits and intervals.</summary>
internal static class DashboardLimits
{
    /// <summary>The maximum number of dashboard pages open on one node.</summary>
    public const int PagesMax = 32;

    /// <summary>The maximum number of readers of this node's event feed: one per other node, plus tools.</summary>
    public const int FeedsMax = 64;

    /// <summary>The maximum number of concurrent downloads of a recording, by users or other nodes.</summary>
    public const int RecordingsMax = 16;

    /// <summary>
    /// The maximum bytes queued for one open dashboard page. A page that falls further behind is disconnected, and may
    /// reconnect.
    /// </summary>
    public const int PageBytesMax = 8 * 1024 * 1024;

    /// <summary>The maximum bytes of recent events kept per node for newly opened pages.</summary>
    public const int BacklogBytesMax = 1024 * 1024;

    /// <summary>The maximum size of a single event read from another node.</summary>
    public const int FollowedBytesMax = 1024 * 1024;

    /// <summary>
    /// The memory reserved per client of an event stream: three copies of one block of events (as read, as formatted
    /// text, and in the send buffer).
    /// </summary>
    public const int ReaderBytes = 3 * Node.Recording.ReadBytesMax;

    /// <summary>The bytes written to a client between flushes.</summary>
    public const int FlushBytes = 64 * 1024;

    /// <summary>
    /// Events are sent in batches at this interval, because thread wake-ups are most of the CPU cost of serving an open
    /// dashboard page.
    /// </summary>
    public static readonly TimeSpan FlushInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>A stream sends a keep-alive after this long without events.</summary>
    public static readonly TimeSpan QuietMax = TimeSpan.FromMilliseconds(500);

    /// <summary>A client that reads nothing for this long is disconnected.</summary>
    public static readonly TimeSpan StallMax = TimeSpan.FromSeconds(30);

    /// <summary>A node that sends nothing for this long is considered unreachable.</summary>
    public static readonly TimeSpan SilenceMax = TimeSpan.FromMilliseconds(1500);

    /// <summary>The delay before reconnecting to a node.</summary>
    public static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>How much past history a new event stream includes by default.</summary>
    public static readonly TimeSpan BeginSpan = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long events are kept for replay to newly opened dashboard pages. Each node periodically sends an event with
    /// its full state. This duration exceeds <see cref="BeginSpan"/> by more than that period, so the kept events
    /// always include a full state to start from.
    /// </summary>
    public static readonly TimeSpan BacklogSpan = TimeSpan.FromSeconds(45);

    /// <summary>How often the dashboard checks the cluster for problems to display.</summary>
    public static readonly TimeSpan FindingsInterval = TimeSpan.FromSeconds(2);

    /// <summary>The interval between checks for membership changes.</summary>
    public static readonly TimeSpan MembersInterval = TimeSpan.FromMilliseconds(250);
}

namespace Kvorum.Server.Dashboard;

/// <summary>Every limit of the dashboard, with its unit.</summary>
internal static class DashboardLimits
{
    /// <summary>Pages that one node serves at a time; more are refused.</summary>
    public const int PagesMax = 32;

    /// <summary>Readers of one node's own events: the other nodes, each once, and tools.</summary>
    public const int FeedsMax = 64;

    /// <summary>Readers of whole recordings at a time: people, and other nodes that ask for them.</summary>
    public const int RecordingsMax = 16;

    /// <summary>What waits for one page to read it; with more it is cut off, and may come again.</summary>
    public const int PageBytesMax = 8 * 1024 * 1024;

    /// <summary>What is kept of one node's newest events for the next page.</summary>
    public const int BacklogBytesMax = 1024 * 1024;

    /// <summary>The most that is read of another node before an event has ended.</summary>
    public const int FollowedBytesMax = 1024 * 1024;

    /// <summary>What the memory budget charges a reader: a block of events as read, as text and as sent.</summary>
    public const int ReaderBytes = 3 * Node.Recording.ReadBytesMax;

    /// <summary>Written to a page before it must have read some of it.</summary>
    public const int FlushBytes = 64 * 1024;

    /// <summary>Events are sent this often, many at a time: waking threads is most of what a page costs.</summary>
    public static readonly TimeSpan FlushInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>After this long without events a stream says that it is there.</summary>
    public static readonly TimeSpan QuietMax = TimeSpan.FromMilliseconds(500);

    /// <summary>A reader of events that takes nothing for this long is cut off.</summary>
    public static readonly TimeSpan StallMax = TimeSpan.FromSeconds(30);

    /// <summary>A node that says nothing for this long is not reached.</summary>
    public static readonly TimeSpan SilenceMax = TimeSpan.FromMilliseconds(1500);

    /// <summary>Between two tries to reach a node.</summary>
    public static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>Where a stream begins when it is not told.</summary>
    public static readonly TimeSpan BeginSpan = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long events are kept for the next page; longer than <see cref="BeginSpan"/> by more than the time between
    /// two whole states of a node, so that there always is one.
    /// </summary>
    public static readonly TimeSpan BacklogSpan = TimeSpan.FromSeconds(45);

    /// <summary>Between two looks at what is wrong with the cluster.</summary>
    public static readonly TimeSpan FindingsInterval = TimeSpan.FromSeconds(2);

    /// <summary>Between two looks at who is a member.</summary>
    public static readonly TimeSpan MembersInterval = TimeSpan.FromMilliseconds(250);
}

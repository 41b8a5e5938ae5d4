namespace Kvorum.Server;

/// <summary>Every limit of the client port and of the options, with its unit.</summary>
internal static class ServerLimits
{
    public const int MembersMax = 16;

    /// <summary>
    /// What Kestrel reads at most; routes refuse values over 1.5 MiB themselves, with a clear answer.
    /// </summary>
    public const long RequestBodyBytesMax = 4 * 1024 * 1024;

    public const int ClientConnectionsMax = 20_000;

    /// <summary>Connections that became WebSockets, beside the others.</summary>
    public const int WebSocketsMax = 1_000;

    /// <summary>How often such a caller is asked whether it is there, and how long it may take to answer.</summary>
    public static readonly TimeSpan WebSocketPingInterval = TimeSpan.FromSeconds(30);

    public const int RequestHeadersMax = 256;

    public const int RequestHeadersBytesMax = 32 * 1024;

    public static readonly TimeSpan RequestHeadersTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Answers of fewer bytes are not counted while their callers read them: so much the web server buffers of each.
    /// </summary>
    public const int SmallAnswerBytes = 64 * 1024;

    /// <summary>What a caller must read of a larger answer, over all of its time, or it is cut off.</summary>
    public const int AnswerBytesPerSecondMin = 64 * 1024;

    /// <summary>Beyond that, for a caller that is busy with something else.</summary>
    public static readonly TimeSpan AnswerGrace = TimeSpan.FromSeconds(30);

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

    /// <summary>An eighth of that memory, for answers that wait for their callers to read them.</summary>
    public static long AnswerBytesDefault => Math.Max(1, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8);

    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(10);

    public static readonly TimeSpan ElectionTimeoutMax = TimeSpan.FromSeconds(50);

    public static readonly TimeSpan RequestTimeoutMax = TimeSpan.FromMinutes(5);
}

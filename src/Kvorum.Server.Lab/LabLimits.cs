namespace Kvorum.Server.Lab;

/// <summary>The limits and intervals of the fault-injection lab.</summary>
internal static class LabLimits
{
    /// <summary>The maximum number of active faults.</summary>
    public const int FaultsMax = 64;

    /// <summary>The maximum number of ended faults that are remembered.</summary>
    public const int EndedMax = 256;

    /// <summary>The most nodes that 'kvorum up' has names and ports for.</summary>
    public const int NodesMax = 16;

    /// <summary>The maximum duration of a fault: one day.</summary>
    public const double SecondsMax = 24 * 60 * 60;

    /// <summary>The maximum length of an injected fault's "owner" field, in characters.</summary>
    public const int OwnerCharactersMax = 64;

    /// <summary>
    /// The maximum number of rounds for ending all injected faults. Several may be needed, because in each round other
    /// nodes may report faults that this node did not know.
    /// </summary>
    public const int HealRoundsMax = 3;

    /// <summary>The maximum bytes queued on one slowed link. Further messages are dropped.</summary>
    public const int QueuedBytesMax = 16 * 1024 * 1024;

    /// <summary>
    /// The maximum queueing time on a bandwidth-limited link. A message that would wait longer is dropped, as in a
    /// router.
    /// </summary>
    public static readonly TimeSpan QueueingTimeMax = TimeSpan.FromSeconds(1);

    /// <summary>The timeout for another node to receive and apply a change to the injected faults.</summary>
    public static readonly TimeSpan NotifyTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The shorter timeout for status queries, and for nodes that did not respond before.</summary>
    public static readonly TimeSpan QueryTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>The interval for resending the injected faults to a node that missed a change to them.</summary>
    public static readonly TimeSpan ResendInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>How long the program that started the nodes may take to kill or pause a node's process.</summary>
    public static readonly TimeSpan ProcessTime = TimeSpan.FromSeconds(5);

    /// <summary>How long a request waits for this node to stop or start Raft.</summary>
    public static readonly TimeSpan SettleMax = TimeSpan.FromSeconds(4);

    /// <summary>The interval for recording the number of dropped messages, as one event per link.</summary>
    public static readonly TimeSpan MaintenanceInterval = TimeSpan.FromMilliseconds(250);
}

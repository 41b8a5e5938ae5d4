namespace Kvorum.Server.Load;

/// <summary>The two pools of the <see cref="MemoryBudget"/>.</summary>
internal enum Pool
{
    /// <summary>Long-lived memory: connections, streams and watchers.</summary>
    Connections,

    /// <summary>Short-lived memory, which requests hold until they end.</summary>
    Requests,
}

/// <summary>
/// The purposes for which memory is reserved. The first three values are charged to <see cref="Pool.Connections"/>, and
/// the rest to <c>Pool.Requests</c>.
/// </summary>
internal enum MemoryUse
{
    /// <summary>Open client connections.</summary>
    Connections,

    /// <summary>Memory for lease keep-alive streams.</summary>
    Renewals,

    /// <summary>
    /// Memory for long-running calls other than lease keep-alives, and for their state: watches, lock waiters and
    /// dashboards.
    /// </summary>
    Streams,

    /// <summary>The fixed amount of memory reserved for each request in progress.</summary>
    Requests,

    /// <summary>
    /// The fixed amount of memory reserved for each health check, metrics request and snapshot download.
    /// </summary>
    Operations,

    /// <summary>
    /// Memory for request bodies and responses of up to <see cref="MemoryCosts.SmallPayloadBytes"/>, and for batches of
    /// lease renewals.
    /// </summary>
    Small,

    /// <summary>
    /// Memory for request bodies too large for <c>Small</c>, including the copies made while handling them.
    /// </summary>
    Bodies,

    /// <summary>
    /// Memory for watch events, and for responses too large for <c>Small</c>. It is held until the client has read
    /// them.
    /// </summary>
    Responses,

    /// <summary>The data that the web server buffers for requests that are waiting for memory.</summary>
    Waiting,
}

internal static class MemoryUses
{
    public static Pool Pool(this MemoryUse use) =>
        use <= MemoryUse.Streams ? Load.Pool.Connections : Load.Pool.Requests;
}

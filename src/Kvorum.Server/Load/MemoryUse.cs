namespace Kvorum.Server;

/// <summary>The two pools of the <see cref="MemoryBudget"/>.</summary>
internal enum Pool
{
    /// <summary>Long-lived memory: connections, streams and watchers.</summary>
    Connections,

    /// <summary>Short-lived memory, which requests hold until they end.</summary>
    Requests,
}

/// <summary>What memory is reserved for. The first three are in <see cref="Pool.Connections"/>.</summary>
internal enum MemoryUse
{
    /// <summary>Open client connections.</summary>
    Connections,

    /// <summary>Lease renewal streams.</summary>
    Renewals,

    /// <summary>Other calls without a time limit, and their state: watches, lock waiters and dashboards.</summary>
    Streams,

    /// <summary>The fixed cost of requests in progress.</summary>
    Requests,

    /// <summary>The fixed cost of health checks, metrics requests and snapshot downloads.</summary>
    Operations,

    /// <summary>Bodies and responses up to <see cref="MemoryCosts.SmallPayloadBytes"/>, and renewals.</summary>
    Small,

    /// <summary>Larger request bodies, with their copies.</summary>
    Bodies,

    /// <summary>Larger responses and watch events, until their clients have read them.</summary>
    Responses,

    /// <summary>The data that the web server buffers for requests that are waiting for memory.</summary>
    Waiting,
}

internal static class MemoryUses
{
    public static Pool Pool(this MemoryUse use) =>
        use <= MemoryUse.Streams ? Server.Pool.Connections : Server.Pool.Requests;
}

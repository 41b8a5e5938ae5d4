namespace Kvorum.Server;

/// <summary>What memory is reserved for. Each use has a share of the budget, so none can starve the others.</summary>
internal enum MemoryUse
{
    /// <summary>Open client connections.</summary>
    Connections,

    /// <summary>The fixed cost of requests in progress.</summary>
    Requests,

    /// <summary>The same for health checks, metrics and snapshot downloads.</summary>
    Operations,

    /// <summary>Lease renewal streams.</summary>
    Renewals,

    /// <summary>Other calls without a time limit, and what they keep: watches, lock waiters, dashboards.</summary>
    Streams,

    /// <summary>Bodies and responses up to <see cref="MemoryCosts.SmallPayloadBytes"/>.</summary>
    Small,

    /// <summary>Larger request bodies, with their copies.</summary>
    Bodies,

    /// <summary>Larger responses and watch events, until their clients have read them.</summary>
    Responses,

    /// <summary>What the web server buffers for requests that wait for memory.</summary>
    Waiting,
}

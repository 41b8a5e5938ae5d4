namespace Kvorum.Node;

/// <summary>
/// The resource whose shortage delays or refuses a request. The names are metric labels and appear in the manual.
/// </summary>
internal enum LoadResource
{
    /// <summary>Any other bounded queue, such as that of reads or of membership changes.</summary>
    Queue,

    /// <summary>The memory for connections, streams and watchers.</summary>
    Connections,

    /// <summary>The memory for requests in flight.</summary>
    Requests,

    /// <summary>
    /// The capacity for writes that are proposed but not yet applied, including the bandwidth to replicate them to
    /// peers.
    /// </summary>
    Log,

    /// <summary>
    /// The memory for the key-value state. Requests wait or are refused while old revisions are being discarded to free
    /// memory, or while a snapshot is being loaded.
    /// </summary>
    State,

    Leases,

    /// <summary>The queue of passwords to verify.</summary>
    Logins,

    /// <summary>The memory for the stored results of retryable writes.</summary>
    Retries,

    /// <summary>A quota of a user or a prefix.</summary>
    Quota,
}

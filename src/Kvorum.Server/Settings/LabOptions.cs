namespace Kvorum.Server;

/// <summary>
/// Enables fault injection on this node and its links through the <c>/lab</c> routes. Use it only with disposable data.
/// </summary>
public sealed record LabOptions
{
    /// <summary>Accepts lab requests from other machines. Default: only local ones.</summary>
    public bool IsOpenToRemote { get; init; }

    /// <summary>
    /// Passes a request that the node cannot perform itself, such as a kill or restart, to its supervisor. It receives
    /// one line as described in docs/http-api.md, and must not block. Default: null, for no supervisor.
    /// </summary>
    public Action<string>? AskOwner { get; init; }
}

namespace Kvorum.Server;

/// <summary>
/// A lab: people may break this node and its links on purpose, over <c>/lab</c>, and watch the cluster heal. Never for
/// data that anybody needs.
/// </summary>
public sealed record LabOptions
{
    /// <summary>Callers on other machines may use it, too. Default: only those on this one.</summary>
    public bool IsOpenToRemote { get; init; }

    /// <summary>
    /// Asks whoever started this process for what a node cannot do to itself: takes one line, as in docs/http-api.md,
    /// and returns at once. Null, the default: nobody is there who could.
    /// </summary>
    public Action<string>? AskOwner { get; init; }
}

using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// The embedded node has not started yet. It starts with the host, before the application's hosted services. Nothing
/// was proposed.
/// </summary>
public sealed class NodeNotStartedException(string name)
    : KvorumException(
        $"Node {name} has not started yet: it starts when the application runs its host. Nothing was proposed.")
{
    public override bool IsSafeToRetry => true;
}

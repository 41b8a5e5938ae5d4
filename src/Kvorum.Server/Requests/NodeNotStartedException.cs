using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// The program's node does not run yet: it starts with the program, before the program's own hosted services. Nothing
/// was proposed.
/// </summary>
public sealed class NodeNotStartedException(string name)
    : KvorumException(
        $"Node {name} has not started yet: it starts when the application runs its host. Nothing was proposed.")
{
    public override bool IsSafeToRetry => true;
}

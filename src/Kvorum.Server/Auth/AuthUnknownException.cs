using Kvorum.Node;

namespace Kvorum.Server;

internal sealed class AuthUnknownException() : KvorumException(
    "The node has not caught up with a leader since it started, so it cannot check credentials or serve keys. Start a "
    + "majority of the members; if that does not help, run 'kvorum doctor'. Nothing was proposed.")
{
    public override bool IsSafeToRetry => true;
}

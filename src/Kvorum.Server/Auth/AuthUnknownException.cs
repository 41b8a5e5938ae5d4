using Kvorum.Node;

namespace Kvorum.Server;

internal sealed class AuthUnknownException() : KvorumException(
    "The node has reached no leader since it started, so it cannot check credentials. Start a majority of the members. "
    + "Nothing was proposed.")
{
    public override bool IsSafeToRetry => true;
}

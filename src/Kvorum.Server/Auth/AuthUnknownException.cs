using Kvorum.Node;

namespace Kvorum.Server.Auth;

internal sealed class AuthUnknownException() : KvorumException(
    "The node has not caught up with a leader since it started, so it cannot check credentials or serve keys. Start a "
    + "majority of the members. Only if most are permanently lost, use --force-new-cluster on the one with the "
    + "newest data. Nothing was proposed.")
{
    public override bool IsSafeToRetry => true;
}

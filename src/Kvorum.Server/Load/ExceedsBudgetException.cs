using Kvorum.Node;

namespace Kvorum.Server.Load;

/// <summary>A response needs more memory than the node allows for one request, even when the node is idle.</summary>
internal sealed class ExceedsBudgetException(long bytesMax) : KvorumException(
    $"The response exceeds this node's memory limit of {bytesMax} bytes per request. Nothing was changed; ask for "
    + "fewer keys at a time.")
{
    public override bool IsSafeToRetry => true;
}

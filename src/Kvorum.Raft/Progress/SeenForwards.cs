namespace Kvorum.Raft;

/// <summary>The forwarded messages of one term that its leader has seen.</summary>
internal sealed class SeenForwards
{
    /// <summary>The most forwarded messages remembered, to know a copy by.</summary>
    internal const int ForwardsRememberedMax = 16_384;

    private readonly HashSet<(NodeId From, ulong RequestId, int Offset)> _forwards = [];
    private readonly Queue<(NodeId From, ulong RequestId, int Offset)> _forwardsInOrder = new();

    /// <summary>Whether this is the first copy of a forwarded message that comes in this term.</summary>
    public bool IsFirst(ForwardProposals forward)
    {
        var id = (forward.From, forward.RequestId, forward.Offset);
        if (!_forwards.Add(id))
        {
            return false;
        }

        _forwardsInOrder.Enqueue(id);
        if (_forwardsInOrder.Count > ForwardsRememberedMax)
        {
            _forwards.Remove(_forwardsInOrder.Dequeue());
        }

        return true;
    }
}

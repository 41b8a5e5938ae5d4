namespace Kvorum.Raft;

/// <summary>Detects duplicates among the proposals that are forwarded to a leader during one term.</summary>
internal sealed class SeenForwards
{
    /// <summary>The maximum number of forwarded messages that are remembered for duplicate detection.</summary>
    internal const int ForwardsRememberedMax = 16_384;

    private readonly HashSet<(NodeId From, ulong RequestId, int Offset)> _forwards = [];
    private readonly Queue<(NodeId From, ulong RequestId, int Offset)> _forwardsInOrder = new();

    /// <summary>Records the message and returns whether it is new rather than a duplicate.</summary>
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

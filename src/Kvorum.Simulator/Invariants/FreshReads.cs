using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks a precondition of linearizable reads (K1): a read index covers every entry that any node had committed when
/// the read was requested (thesis §6.4).
/// </summary>
internal sealed class FreshReads
{
    private readonly Dictionary<(int Node, ulong RequestId), LogIndex> _asked = [];

    public void Asked(int node, ulong requestId, LogIndex committed) => _asked[(node, requestId)] = committed;

    public string? Answered(int node, in ReadOutcome outcome)
    {
        if (!_asked.Remove((node, outcome.RequestId), out var committed) || !outcome.Accepted)
        {
            return null;
        }

        return outcome.Index >= committed
            ? null
            : $"Node {node} may read at index {outcome.Index}; index {committed} was committed before it asked.";
    }
}

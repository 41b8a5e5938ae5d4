namespace Kvorum.Raft;

/// <summary>
/// Caches the replies to forwarded requests, so that a duplicate gets the same reply and is not executed again. The
/// cache is bounded, and a duplicate whose reply was evicted gets no reply.
/// </summary>
internal sealed class ForwardMemory
{
    /// <summary>The most replies cached per peer.</summary>
    public const int AnswersMax = 256;

    /// <summary>The most peers tracked, which is more than a group can have at one time.</summary>
    public const int PeersMax = 2 * Membership.NodesMax;

    /// <summary>
    /// The width of the range of request ids, ending at the last evicted one, that count as evicted. Each process
    /// starts its ids at a random value, so an id outside that range is a new request or comes from another process.
    /// </summary>
    private const ulong OldSpan = 1UL << 32;

    private readonly List<PeerAnswers> _peers = [];

    public Message? Find(NodeId peer, ulong requestId, int offset)
    {
        if (Of(peer) is not { } known)
        {
            return null;
        }

        foreach (var answer in known.Answers)
        {
            if (answer.RequestId == requestId && answer.Offset == offset)
            {
                return answer.Reply;
            }
        }

        return null;
    }

    /// <summary>
    /// Whether the reply to this request may have been evicted, so that the request could be a duplicate.
    /// </summary>
    public bool MayBeForgotten(NodeId peer, ulong requestId) =>
        Of(peer) is { Forgotten: > 0 } known && unchecked(known.Forgotten - requestId) < OldSpan;

    public void Remember(NodeId peer, ulong requestId, int offset, Message reply)
    {
        if (Of(peer) is not { } known)
        {
            if (_peers.Count == PeersMax)
            {
                _peers.RemoveAt(0);
            }

            known = new PeerAnswers(peer);
            _peers.Add(known);
        }

        if (known.Answers.Count == AnswersMax)
        {
            known.Forgotten = known.Answers.Dequeue().RequestId;
        }

        known.Answers.Enqueue((requestId, offset, reply));
    }

    private PeerAnswers? Of(NodeId peer)
    {
        foreach (var known in _peers)
        {
            if (known.Node == peer)
            {
                return known;
            }
        }

        return null;
    }

    private sealed class PeerAnswers(NodeId node)
    {
        public NodeId Node { get; } = node;

        public Queue<(ulong RequestId, int Offset, Message Reply)> Answers { get; } = new();

        public ulong Forgotten { get; set; }
    }
}

namespace Kvorum.Raft;

/// <summary>
/// Caches the replies to forwarded membership changes and leadership transfers, so that a duplicate request gets the
/// same reply and is not executed again. The cache is bounded, and a duplicate whose reply was evicted gets no reply.
/// </summary>
internal sealed class ForwardReplyCache
{
    /// <summary>The most replies cached per peer.</summary>
    public const int RepliesMax = 256;

    /// <summary>The most peers tracked, which is more than a group can have at one time.</summary>
    public const int PeersMax = 2 * Membership.NodesMax;

    /// <summary>
    /// The number of request ids, counting down from the last evicted id, whose replies are assumed to be possibly
    /// evicted. An id outside this range belongs to a new request or to another process, because each process starts
    /// numbering its requests at a random value.
    /// </summary>
    private const ulong EvictedIdRange = 1UL << 32;

    private readonly List<PeerReplies> _peers = [];

    public Message? Find(NodeId peer, ulong requestId, int offset)
    {
        if (Of(peer) is not { } known)
        {
            return null;
        }

        foreach (var cached in known.Replies)
        {
            if (cached.RequestId == requestId && cached.Offset == offset)
            {
                return cached.Reply;
            }
        }

        return null;
    }

    /// <summary>
    /// Whether the reply to this request may have been evicted, so that the request could be a duplicate.
    /// </summary>
    public bool MayBeEvicted(NodeId peer, ulong requestId) =>
        Of(peer) is { LastEvictedId: > 0 } known && unchecked(known.LastEvictedId - requestId) < EvictedIdRange;

    public void Remember(NodeId peer, ulong requestId, int offset, Message reply)
    {
        if (Of(peer) is not { } known)
        {
            if (_peers.Count == PeersMax)
            {
                _peers.RemoveAt(0);
            }

            known = new PeerReplies(peer);
            _peers.Add(known);
        }

        if (known.Replies.Count == RepliesMax)
        {
            known.LastEvictedId = known.Replies.Dequeue().RequestId;
        }

        known.Replies.Enqueue((requestId, offset, reply));
    }

    private PeerReplies? Of(NodeId peer)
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

    private sealed class PeerReplies(NodeId node)
    {
        public NodeId Node { get; } = node;

        public Queue<(ulong RequestId, int Offset, Message Reply)> Replies { get; } = new();

        public ulong LastEvictedId { get; set; }
    }
}

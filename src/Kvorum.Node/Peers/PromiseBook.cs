using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks the term and log index that each peer has shown to be durable. They are sent in the handshake, so that a peer
/// can detect that it lost data. The table is in memory only. The replica writes it, and handshakes read it.
/// </summary>
internal sealed class PromiseBook
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<NodeId, Page> _pages = [];
    private (NodeId From, Term Term) _newest;

    /// <summary>Starts tracking a peer's incarnation, and discards the record of any other.</summary>
    public void Begin(NodeId peer, ulong incarnation)
    {
        lock (_lock)
        {
            if (!_pages.TryGetValue(peer, out var page) || page.Incarnation != incarnation)
            {
                _pages[peer] = new Page(incarnation, default);
                _newest = default;
            }
        }
    }

    /// <summary>Removes the records of nodes that are no longer peers.</summary>
    public void Keep(IReadOnlyList<ulong> peers)
    {
        lock (_lock)
        {
            foreach (var node in _pages.Keys.Where(node => !peers.Contains(node.Value)).ToArray())
            {
                _pages.Remove(node);
            }
        }
    }

    /// <summary>
    /// Records the durable state that a message proves. Only messages sent after a sync, or by a leader, prove any.
    /// </summary>
    public void Note(Message message, RaftNode raft)
    {
        switch (message)
        {
            case RequestVote { IsPreVote: false } or VoteReply { IsPreVote: false }:
            case AppendEntries or Heartbeat or InstallSnapshot:
                if (_newest != (message.From, message.Term))
                {
                    NoteTerm(message.From, message.Term.Value);
                    _newest = (message.From, message.Term);
                }

                break;
            case AppendReply { Accepted: true } reply:
                NoteAcknowledged(reply, raft.Contains(new EntryId(reply.Term, reply.Match)));
                break;
            default:
                break;
        }
    }

    /// <summary>
    /// Returns the known durable state of this incarnation of the peer; zeros if another incarnation was seen last.
    /// </summary>
    public PeerPromise Of(NodeId peer, ulong incarnation)
    {
        lock (_lock)
        {
            return _pages.TryGetValue(peer, out var page) && page.Incarnation == incarnation ? page.Promise : default;
        }
    }

    /// <param name="isOfTerm">
    /// Whether the acknowledged entry is from the leader's term. Only then does it prove that the peer's term is
    /// durable.
    /// </param>
    private void NoteAcknowledged(AppendReply reply, bool isOfTerm)
    {
        var term = reply.Term.Value;
        var match = reply.Match.Value;
        lock (_lock)
        {
            if (!_pages.TryGetValue(reply.From, out var page))
            {
                return;
            }

            var promise = page.Promise;
            if ((term, match).CompareTo((promise.AcknowledgedTerm, promise.AcknowledgedIndex)) > 0)
            {
                _pages[reply.From] = page with
                {
                    Promise = new PeerPromise(isOfTerm ? Math.Max(promise.Term, term) : promise.Term, term, match),
                };
            }
        }
    }

    private void NoteTerm(NodeId peer, ulong term)
    {
        lock (_lock)
        {
            if (_pages.TryGetValue(peer, out var page) && page.Promise.Term < term)
            {
                _pages[peer] = page with { Promise = page.Promise with { Term = term } };
            }
        }
    }

    private readonly record struct Page(ulong Incarnation, PeerPromise Promise);
}

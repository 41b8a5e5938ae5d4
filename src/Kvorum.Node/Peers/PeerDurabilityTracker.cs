using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks the term and log index that each peer is known to have made durable. This node sends them back to the peer in
/// the handshake, so that the peer can detect that it has lost data. The table is kept only in memory. The Raft replica
/// updates it, and handshakes read it.
/// </summary>
internal sealed class PeerDurabilityTracker
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<NodeId, PeerEntry> _entries = [];
    private (NodeId From, Term Term) _newest;

    /// <summary>
    /// Starts tracking a peer with the given incarnation (id of its data directory). Any record of the peer with
    /// another incarnation is discarded.
    /// </summary>
    public void Begin(NodeId peer, ulong incarnation)
    {
        lock (_lock)
        {
            if (!_entries.TryGetValue(peer, out var entry) || entry.Incarnation != incarnation)
            {
                _entries[peer] = new PeerEntry(incarnation, default);
                _newest = default;
            }
        }
    }

    /// <summary>Removes the records of nodes that are no longer peers.</summary>
    public void Keep(IReadOnlyList<ulong> peers)
    {
        lock (_lock)
        {
            foreach (var node in _entries.Keys.Where(node => !peers.Contains(node.Value)).ToArray())
            {
                _entries.Remove(node);
            }
        }
    }

    /// <summary>
    /// Records the term or log index that a message proves to be durable on its sender. Only messages that are sent
    /// after a sync, or by a leader, prove anything.
    /// </summary>
    public void Record(Message message, RaftNode raft)
    {
        switch (message)
        {
            case RequestVote { IsPreVote: false } or VoteReply { IsPreVote: false }:
            case AppendEntries or Heartbeat or InstallSnapshot:
                if (_newest != (message.From, message.Term))
                {
                    RecordTerm(message.From, message.Term.Value);
                    _newest = (message.From, message.Term);
                }

                break;
            case AppendReply { Accepted: true } reply:
                RecordAcknowledged(reply, raft.Contains(new EntryId(reply.Term, reply.Match)));
                break;
            default:
                break;
        }
    }

    /// <summary>
    /// Returns the term and index known to be durable on the peer; zeros if the peer last connected with a different
    /// incarnation (id of its data directory).
    /// </summary>
    public PeerPromise Of(NodeId peer, ulong incarnation)
    {
        lock (_lock)
        {
            return _entries.TryGetValue(peer, out var entry) && entry.Incarnation == incarnation
                ? entry.Promise
                : default;
        }
    }

    /// <param name="isOfTerm">
    /// Whether the acknowledged entry is from the leader's current term. Only in that case does the reply prove that
    /// the peer has durably stored its term.
    /// </param>
    private void RecordAcknowledged(AppendReply reply, bool isOfTerm)
    {
        var term = reply.Term.Value;
        var match = reply.Match.Value;
        lock (_lock)
        {
            if (!_entries.TryGetValue(reply.From, out var entry))
            {
                return;
            }

            var promise = entry.Promise;
            if ((term, match).CompareTo((promise.AcknowledgedTerm, promise.AcknowledgedIndex)) > 0)
            {
                _entries[reply.From] = entry with
                {
                    Promise = new PeerPromise(isOfTerm ? Math.Max(promise.Term, term) : promise.Term, term, match),
                };
            }
        }
    }

    private void RecordTerm(NodeId peer, ulong term)
    {
        lock (_lock)
        {
            if (_entries.TryGetValue(peer, out var entry) && entry.Promise.Term < term)
            {
                _entries[peer] = entry with { Promise = entry.Promise with { Term = term } };
            }
        }
    }

    private readonly record struct PeerEntry(ulong Incarnation, PeerPromise Promise);
}

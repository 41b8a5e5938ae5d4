namespace Kvorum.Raft;

/// <summary>
/// Handles connection events from the transport. This is an extension to the Raft paper that speeds up elections and
/// replication. A follower that loses its connection to the leader starts a "fast election": it campaigns without
/// waiting for the election timeout. A leader pauses replication to a disconnected peer.
/// </summary>
public sealed partial class RaftNode
{
    private readonly FastElection _fastElection;

    /// <summary>The tick at which this replica became a pre-candidate.</summary>
    private ulong _preVoteStartedAt;

    /// <summary>
    /// The leader or candidate that last reset the election timer; null once its connection has broken. While it is
    /// set, the election timeout is extended by <c>RaftOptions.ConnectedGraceTicks</c>.
    /// </summary>
    private NodeId? _awaited;

    private int GraceTicksOf(NodeId? node) =>
        _options.ConnectedGraceTicks > 0 && node is { } id && FindPeer(id) is { IsUnconnected: false }
            ? _options.ConnectedGraceTicks
            : 0;

    /// <summary>
    /// Treats progress in receiving a large message as a sign that the sender is alive, and postpones timeouts. Does
    /// nothing if there was contact with the sender within the last heartbeat interval, so fast links are unaffected.
    /// </summary>
    private void OnReceiveProgress(NodeId from)
    {
        if (FindPeer(from) is not { IsUnconnected: false })
        {
            // Data from a disconnected peer does not prove that the peer is alive. The peer's kernel keeps delivering
            // buffered data after the process has exited.
            return;
        }

        if (_lead?.Find(from) is { } peer && _now - peer.LastContactAt >= (ulong)_options.HeartbeatTicks)
        {
            peer.OnLinkBusy(_now);
        }
        else if (_leader == from && _electionElapsed >= _options.HeartbeatTicks)
        {
            OnLeaderContact(from);
            _effects.AddSend(new InstallSnapshotReply(_options.Group, Node, from, _term, EntryId.Start, 0, false));
        }
    }

    private void OnConnectionLost(ConnectionLost lost)
    {
        if (FindPeer(lost.Peer) is not { } peer)
        {
            return;
        }

        peer.IsLinkLost = true;
        peer.IsUnconnected = true;
        if (_awaited == lost.Peer && _leader is null)
        {
            _fastElection.RetryIn(0, ref _random); // The candidate that this node voted for is gone too.
        }

        _awaited = _awaited == lost.Peer ? null : _awaited;
        if (_lead is { } lead)
        {
            PausePeer(lead, peer);
        }
        else if (_role == Role.Follower && _leader == lost.Peer)
        {
            RefuseFollowerReads(); // The read index requests on that connection are probably lost.
            if (_fastElection.LostLeader is null && !_options.CampaignsLate)
            {
                _fastElection.Start(lost.Peer, ref _random);
            }
        }
    }

    private void OnConnectionMade(ConnectionMade made)
    {
        if (FindPeer(made.Peer) is not { } peer)
        {
            return;
        }

        peer.IsLinkLost = false;
        peer.IsUnconnected = false;
        if (_fastElection.LostLeader == made.Peer)
        {
            _fastElection.Stop();
        }

        if (_lead is { } lead)
        {
            ResumePeer(lead, peer);
        }
    }
}

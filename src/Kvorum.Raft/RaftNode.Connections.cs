namespace Kvorum.Raft;

/// <summary>
/// Handles connection events from the transport. This is an extension to the Raft paper that speeds up elections and
/// replication. A follower that loses its connection to the leader starts a "fast election": it campaigns without
/// waiting for the election timeout. A leader pauses replication to a disconnected peer.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// How many times a follower that has lost its connection to the leader campaigns without waiting for the election
    /// timeout. After that, the normal timeout applies.
    /// </summary>
    internal const int FastElectionAttemptsMax = 10;

    /// <summary>
    /// The leader whose lost connection triggered the current fast election; null if there is no fast election.
    /// </summary>
    private NodeId? _lostLeader;
    private int _fastElectionTicks;
    private int _fastAttempts;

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

    /// <summary>Schedules a retry of the fast election, with jitter, unless its attempts are used up.</summary>
    private void RetryFastElectionIn(int ticks)
    {
        if (_lostLeader is null)
        {
            return;
        }

        _fastElectionTicks = 0;
        _fastAttempts++;
        if (_fastAttempts < FastElectionAttemptsMax)
        {
            _fastElectionTicks = ticks + _random.Between(1, _options.HurriedElectionTicksMax);
        }
    }

    private void StopFastElection()
    {
        _lostLeader = null;
        _fastElectionTicks = 0;
        _fastAttempts = 0;
    }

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
        _awaited = _awaited == lost.Peer ? null : _awaited;
        if (_lead is { } lead)
        {
            PausePeer(lead, peer);
        }
        else if (_role == Role.Follower && _leader == lost.Peer)
        {
            RefuseFollowerReads(); // The read index requests on that connection are probably lost.
            if (_lostLeader is null && !_options.CampaignsLate)
            {
                _lostLeader = lost.Peer;
                _fastAttempts = 0;
                _fastElectionTicks = _random.Between(1, _options.HurriedElectionTicksMax);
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
        if (_lostLeader == made.Peer)
        {
            StopFastElection();
        }

        if (_lead is { } lead)
        {
            ResumePeer(lead, peer);
        }
    }
}

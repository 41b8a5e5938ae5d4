using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures how long a leader's heartbeat and its answer take, by the read round both carry: the first heartbeat of a
/// round to a peer, and the first answer that confirms the round. Replica's thread.
/// </summary>
/// <remarks>Reads begin rounds; so that an idle cluster is measured, too, the leader begins one now and then.</remarks>
internal sealed class RoundTrips(TimeProvider time, NodeMetrics metrics, long periodTicks)
{
    private readonly SortedDictionary<NodeId, Sampling> _peers = [];
    private long _nextProbe;

    /// <summary>Whether the leader should begin a round for the sake of this measurement.</summary>
    public bool IsProbeDue(long now)
    {
        if (now < _nextProbe)
        {
            return false;
        }

        _nextProbe = now + periodTicks;
        return true;
    }

    public void OnSent(IReadOnlyList<Message> messages)
    {
        for (var i = 0; i < messages.Count; i++)
        {
            if (messages[i] is not Heartbeat heartbeat)
            {
                continue;
            }

            if (!_peers.TryGetValue(heartbeat.To, out var peer) || peer.Term != heartbeat.Term)
            {
                _peers[heartbeat.To] = peer = new Sampling(heartbeat.Term);
            }

            if (heartbeat.ReadRound != peer.NewestRound)
            {
                // One round at a time: on a busy, distant link the next one always starts before the response.
                peer.NewestRound = heartbeat.ReadRound;
                peer.Pending ??= (heartbeat.ReadRound, time.GetTimestamp());
            }
        }
    }

    public void OnReceived(Message message)
    {
        if (message is not HeartbeatReply reply || !_peers.TryGetValue(reply.From, out var peer)
            || reply.Term != peer.Term || peer.Pending is not { } sent || reply.ReadRound < sent.Round)
        {
            return;
        }

        peer.Pending = null;
        if (reply.ReadRound == sent.Round)
        {
            var sample = time.GetElapsedTime(sent.SentAt);
            metrics.RoundTripOf(reply.From.Value).Record((long)sample.TotalMicroseconds);
            metrics.SetRecentRoundTrip(reply.From.Value, sample < peer.LastSample ? sample : peer.LastSample);
            peer.LastSample = sample;
        }
    }

    private sealed class Sampling(Term term)
    {
        public Term Term => term;

        /// <summary>Null at first: a leader that is too far away to commit never starts a round.</summary>
        public ulong? NewestRound { get; set; }

        public (ulong Round, long SentAt)? Pending { get; set; }

        public TimeSpan LastSample { get; set; } = TimeSpan.MaxValue;
    }
}

using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures a leader's round-trip time to each peer, from the first heartbeat of a read round to the first reply that
/// confirms it. Used on the replica's thread.
/// </summary>
/// <remarks>
/// Normally reads start the rounds. The leader also starts one periodically, so that an idle cluster is measured too.
/// </remarks>
internal sealed class RoundTrips(TimeProvider time, NodeMetrics metrics, long periodTicks)
{
    private readonly SortedDictionary<NodeId, Sampling> _peers = [];
    private long _nextProbe;

    /// <summary>
    /// Whether it is time for the leader to send a round of read-index heartbeats just to measure the round-trip times.
    /// </summary>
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
                peer = new Sampling(heartbeat.Term);
                _peers[heartbeat.To] = peer;
            }

            if (heartbeat.ReadRound != peer.NewestRound)
            {
                // Do not replace a measurement that is still waiting for its reply. On a busy link with high latency,
                // the next heartbeat round always starts before the reply arrives, so no measurement would complete.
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

        /// <summary>
        /// The read-index round number in the latest heartbeat to the peer. A heartbeat is timed when this number
        /// changes. It starts as null, so that the very first heartbeat is timed too. Otherwise a leader whose latency
        /// is too high to commit anything would get no sample, because it never starts a read-index round.
        /// </summary>
        public ulong? NewestRound { get; set; }

        public (ulong Round, long SentAt)? Pending { get; set; }

        public TimeSpan LastSample { get; set; } = TimeSpan.MaxValue;
    }
}

namespace Kvorum.Node;

/// <summary>
/// Stores each peer's last <see cref="Fitness"/> report and the round-trip times to it. Times are in microseconds.
/// Thread-safe.
/// </summary>
internal sealed class PeerFitnessTable(TimeProvider time, NodeOptions options)
{
    /// <summary>
    /// The number of recent reports from which round-trip times and stalls are evaluated. This many reports cover three
    /// election timeouts.
    /// </summary>
    public const int SamplesMax = 6;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<ulong, PeerEntry> _peers = [];
    private readonly long _start = time.GetTimestamp();
    private readonly long _ageMax = 2 * options.ElectionMicroseconds;
    private volatile bool _declinesLeadership;

    /// <summary>Whether this node reports itself as unfit, so that no leader chooses it as a successor.</summary>
    public bool DeclinesLeadership
    {
        get => _declinesLeadership;
        set => _declinesLeadership = value;
    }

    /// <summary>The microseconds since this node started; never 0.</summary>
    public long Now => 1 + (time.GetElapsedTime(_start).Ticks / TimeSpan.TicksPerMicrosecond);

    public void Receive(ulong node, FitnessNotice notice)
    {
        var now = Now;
        lock (_lock)
        {
            if (!_peers.TryGetValue(node, out var peer))
            {
                if (_peers.Count >= PeerIncarnationStore.PresentMax)
                {
                    return;
                }

                peer = new PeerEntry();
                _peers[node] = peer;
            }

            peer.Notice = notice;
            peer.ReceivedAt = now;
            if (notice.Echo > 0 && notice.Echo <= now)
            {
                peer.RoundTrips.Add(now - notice.Echo - notice.Held);
                peer.MeasuredAt = now;
            }
        }
    }

    /// <summary>Invalidates a disconnected peer's report, since it may return as a new process.</summary>
    public void OnLost(ulong node)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(node, out var peer))
            {
                peer.ReceivedAt = null;
                peer.MeasuredAt = null;
            }
        }
    }

    /// <summary>Removes the reports of nodes that are not members.</summary>
    public void Keep(Func<ulong, bool> isMember)
    {
        lock (_lock)
        {
            Array.ForEach([.. _peers.Keys.Where(node => !isMember(node))], node => _peers.Remove(node));
        }
    }

    /// <summary>
    /// Returns the peer's latest report of how suitable it is as leader; null if there is no recent report.
    /// </summary>
    public Fitness? Of(ulong node)
    {
        lock (_lock)
        {
            return _peers.TryGetValue(node, out var peer) && IsRecent(peer.ReceivedAt) ? peer.Notice.Fitness : null;
        }
    }

    /// <summary>Returns the node's last reported leader priority, however old; null if it never reported one.</summary>
    public int? PriorityOf(ulong node)
    {
        lock (_lock)
        {
            return node == options.Node
                ? options.LeaderPriority
                : _peers.GetValueOrDefault(node)?.Notice.Fitness.Priority;
        }
    }

    public (ulong Node, long Time)[] RoundTrips(Func<SampleWindow, long> statistic)
    {
        lock (_lock)
        {
            return
            [
                .. _peers.Where(pair => IsRecent(pair.Value.MeasuredAt)).Take(Raft.Membership.NodesMax)
                    .Select(pair => (pair.Key, statistic(pair.Value.RoundTrips))),
            ];
        }
    }

    public FitnessNotice NoticeTo(ulong node, Fitness own)
    {
        var now = Now;
        lock (_lock)
        {
            return _peers.TryGetValue(node, out var peer) && peer.ReceivedAt is { } at && IsRecent(at)
                ? new FitnessNotice(now, peer.Notice.SentAt, now - at, own)
                : new FitnessNotice(now, 0, 0, own);
        }
    }

    private bool IsRecent(long? at) => Now - at <= _ageMax;

    private sealed class PeerEntry
    {
        public FitnessNotice Notice { get; set; }

        public long? ReceivedAt { get; set; }

        public long? MeasuredAt { get; set; }

        public SampleWindow RoundTrips { get; } = new(SamplesMax);
    }
}

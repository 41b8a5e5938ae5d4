namespace Kvorum.Node;

/// <summary>What peers last reported, and the round trips to them. Times are in microseconds. Any thread.</summary>
internal sealed class FitnessBook(TimeProvider time, NodeOptions options)
{
    /// <summary>Round trips and stalls are judged over so many reports: three election timeouts.</summary>
    public const int SamplesMax = 6;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<ulong, Page> _pages = [];
    private readonly long _start = time.GetTimestamp();
    private readonly long _ageMax = 2 * options.ElectionMicroseconds;

    /// <summary>Since this node started.</summary>
    public long Now => 1 + (time.GetElapsedTime(_start).Ticks / TimeSpan.TicksPerMicrosecond);

    public void Receive(ulong node, FitnessNotice notice)
    {
        var now = Now;
        lock (_lock)
        {
            if (!_pages.TryGetValue(node, out var page))
            {
                if (_pages.Count >= PeerLedger.PresentMax)
                {
                    return;
                }

                _pages[node] = page = new Page();
            }

            (page.Notice, page.ReceivedAt) = (notice, now);
            if (notice.Echo > 0 && notice.Echo <= now)
            {
                page.RoundTrips.Add(now - notice.Echo - notice.Held);
                page.MeasuredAt = now;
            }
        }
    }

    /// <summary>The peer may come back as another process, so its report is out of date.</summary>
    public void OnLost(ulong node)
    {
        lock (_lock)
        {
            if (_pages.TryGetValue(node, out var page))
            {
                (page.ReceivedAt, page.MeasuredAt) = (null, null);
            }
        }
    }

    /// <summary>Forgets who is no member.</summary>
    public void Keep(Func<ulong, bool> isMember)
    {
        lock (_lock)
        {
            Array.ForEach([.. _pages.Keys.Where(node => !isMember(node))], node => _pages.Remove(node));
        }
    }

    /// <summary>Null unless the peer reported lately.</summary>
    public Fitness? Of(ulong node)
    {
        lock (_lock)
        {
            return _pages.TryGetValue(node, out var page) && IsRecent(page.ReceivedAt) ? page.Notice.Fitness : null;
        }
    }

    /// <summary>As last reported, however long ago; null for never.</summary>
    public int? PriorityOf(ulong node)
    {
        lock (_lock)
        {
            return node == options.Node
                ? options.LeaderPriority
                : _pages.GetValueOrDefault(node)?.Notice.Fitness.Priority;
        }
    }

    public (ulong Node, long Time)[] RoundTrips(Func<SampleWindow, long> statistic)
    {
        lock (_lock)
        {
            return
            [
                .. _pages.Where(pair => IsRecent(pair.Value.MeasuredAt)).Take(Raft.Membership.NodesMax)
                    .Select(pair => (pair.Key, statistic(pair.Value.RoundTrips))),
            ];
        }
    }

    public FitnessNotice NoticeTo(ulong node, Fitness own)
    {
        var now = Now;
        lock (_lock)
        {
            return _pages.TryGetValue(node, out var page) && page.ReceivedAt is { } at && IsRecent(at)
                ? new FitnessNotice(now, page.Notice.SentAt, now - at, own)
                : new FitnessNotice(now, 0, 0, own);
        }
    }

    private bool IsRecent(long? at) => Now - at <= _ageMax;

    private sealed class Page
    {
        public FitnessNotice Notice { get; set; }

        public long? ReceivedAt { get; set; }

        public long? MeasuredAt { get; set; }

        public SampleWindow RoundTrips { get; } = new(SamplesMax);
    }
}

namespace Kvorum.Server.Dashboard;

/// <summary>The queue of unsent events of one open dashboard page. Thread-safe.</summary>
/// <param name="cutOff">Aborts the page's connection.</param>
internal sealed class Page(Action cutOff)
{
    private readonly Lock _lock = new();
    private List<byte[]> _waiting = [];
    private long _waitingBytes;
    private long _takenBytes;

    /// <summary>Whether the page was disconnected because its queue exceeded the limit.</summary>
    public bool IsCutOff { get; private set; }

    /// <summary>Queues the initial backlog, which does not count toward the limit.</summary>
    public void Begin(IEnumerable<byte[]> events)
    {
        lock (_lock)
        {
            _waiting.AddRange(events);
        }
    }

    public void Add(byte[] events)
    {
        lock (_lock)
        {
            if (IsCutOff)
            {
                return;
            }

            _waiting.Add(events);
            _waitingBytes += events.Length;
            IsCutOff = _waitingBytes > DashboardLimits.PageBytesMax;
            if (!IsCutOff)
            {
                return;
            }

            _waiting = [];
        }

        cutOff();
    }

    /// <summary>
    /// Takes all queued events. The previous batch has been sent by now, so it stops counting toward the limit.
    /// </summary>
    public IReadOnlyList<byte[]> Take()
    {
        lock (_lock)
        {
            _waitingBytes -= _takenBytes;
            _takenBytes = _waitingBytes;
            if (_waiting.Count == 0)
            {
                return [];
            }

            var taken = _waiting;
            _waiting = [];
            return taken;
        }
    }
}

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>The queue of unsent events of one open dashboard page. Thread-safe.</summary>
/// <param name="cutOff">Aborts the page's connection.</param>
internal sealed class Page(Action cutOff)
{
    private readonly Lock _lock = new();
    private List<byte[]> _waiting = [];
    private long _waitingBytes;
    private long _takenBytes;

    /// <summary>
    /// Whether the dashboard page was disconnected because its queue of unsent events exceeded the size limit.
    /// </summary>
    public bool IsCutOff { get; private set; }

    /// <summary>
    /// Queues the events that a newly opened page receives first. They do not count towards the queue's size limit.
    /// </summary>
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
    /// Removes and returns all queued events. The events that the previous call returned are assumed to have been sent,
    /// so they stop counting towards the queue's size limit.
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

using Kvorum.Node;

namespace Kvorum.Server.Lab;

/// <summary>A node's disk as a lab makes it: its syncs take longer, or the next one fails. Thread-safe.</summary>
internal sealed class BadDisk
{
    private readonly TimeProvider _time;
    private readonly object _changed = new();
    private TimeSpan _delay;
    private string? _fault;
    private bool _hasFailed;
    private volatile bool _isFull;

    public BadDisk(TimeProvider time)
    {
        _time = time;
        Lab = new NodeLab { BeforeSync = WaitOrFail, IsDiskFull = () => _isFull };
    }

    /// <summary>What the node is given.</summary>
    public NodeLab Lab { get; }

    /// <summary>A sync was made to fail since the node was opened.</summary>
    public bool HasFailed
    {
        get
        {
            lock (_changed)
            {
                return _hasFailed;
            }
        }
    }

    /// <summary>The node is opened anew.</summary>
    public void Renew()
    {
        lock (_changed)
        {
            _hasFailed = false;
        }
    }

    /// <param name="delay">What each sync takes beyond its own time; those under way follow.</param>
    /// <param name="failing">The id of the fault that lets the next sync fail; null for none.</param>
    public void Follow(TimeSpan delay, string? failing, bool isFull = false)
    {
        lock (_changed)
        {
            _delay = delay;
            _fault = failing;
            _isFull = isFull;
            Monitor.PulseAll(_changed);
        }
    }

    private string? WaitOrFail()
    {
        var begun = _time.GetTimestamp();
        lock (_changed)
        {
            while (_delay - _time.GetElapsedTime(begun) is var left && left > TimeSpan.Zero)
            {
                Monitor.Wait(_changed, left);
            }

            if (_fault is null || _hasFailed)
            {
                return null;
            }

            _hasFailed = true;
            return $"sync failure injected by lab fault {_fault}.";
        }
    }
}

using Kvorum.Node;

namespace Kvorum.Server.Lab;

/// <summary>Injects disk faults into a node: slow syncs, a failed sync, or a full disk. Thread-safe.</summary>
internal sealed class FaultyDisk
{
    private readonly TimeProvider _time;
    private readonly object _changed = new();
    private TimeSpan _delay;
    private string? _fault;
    private bool _hasFailed;
    private volatile bool _isFull;

    public FaultyDisk(TimeProvider time)
    {
        _time = time;
        Lab = new NodeLab { BeforeSync = WaitOrFail, IsDiskFull = () => _isFull };
    }

    /// <summary>The fault-injection hooks to pass to the node when it is opened.</summary>
    public NodeLab Lab { get; }

    /// <summary>Whether a sync failure was injected since the node was opened.</summary>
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

    /// <summary>Clears <see cref="HasFailed"/> when the node is reopened.</summary>
    public void Renew()
    {
        lock (_changed)
        {
            _hasFailed = false;
        }
    }

    /// <param name="delay">The extra time for each sync. It also applies to syncs that are already waiting.</param>
    /// <param name="failing">The id of the fault that makes the next sync fail; null for none.</param>
    public void ApplyFaults(TimeSpan delay, string? failing, bool isFull = false)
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
            var left = _delay - _time.GetElapsedTime(begun);
            while (left > TimeSpan.Zero)
            {
                Monitor.Wait(_changed, left);
                left = _delay - _time.GetElapsedTime(begun);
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

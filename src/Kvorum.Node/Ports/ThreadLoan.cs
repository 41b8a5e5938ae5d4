namespace Kvorum.Node;

/// <summary>
/// Lets the <see cref="ThreadExecutor"/> run workers on the thread that creates this object. When that thread wakes a
/// worker, it runs the worker itself, inside <see cref="RunWorkers"/>, instead of signalling the worker's thread. A
/// transport's reader thread can thus receive entries, write and sync them, and send the acknowledgement without a
/// context switch.
/// </summary>
/// <remarks>Use and dispose this object on the thread that created it.</remarks>
internal sealed class ThreadLoan : IDisposable
{
    /// <summary>
    /// The maximum number of times that one call of <see cref="RunWorkers"/> runs a worker. Without a limit, busy
    /// workers could keep the calling thread from its main task, such as reading a socket.
    /// </summary>
    private const int TurnsMax = 8;

    [ThreadStatic]
    private static ThreadLoan? _current;

    private readonly Stack<ThreadWorker> _woken = new();
    private readonly Action _startReplacement;
    private readonly Lock _lock = new();
    private volatile bool _isLent;
    private bool _isReplaced;

    /// <param name="startReplacement">
    /// Starts a new thread to take over the creating thread's main task, such as reading a socket. It is called, on any
    /// thread, when a worker blocks the creating thread. If it throws <c>OutOfMemoryException</c>, it is called again
    /// later.
    /// </param>
    public ThreadLoan(Action startReplacement)
    {
        _startReplacement = startReplacement;
        _current = this;
    }

    internal static ThreadLoan? Current => _current;

    /// <summary>
    /// Runs the workers that the current thread has woken, most recently woken first. The caller must hold no lock.
    /// </summary>
    /// <returns>
    /// False if a replacement thread was started meanwhile. The caller must then abandon its main task, such as reading
    /// a socket, because the replacement has taken it over.
    /// </returns>
    public bool RunWorkers()
    {
        _isLent = true;
        for (var turns = 0; turns < TurnsMax && _woken.TryPop(out var worker); turns++)
        {
            if (worker.RunPending(this))
            {
                worker.Wake(Handoff.AfterTurn);
            }
        }

        HandOver();
        lock (_lock)
        {
            _isLent = false;
            return !_isReplaced;
        }
    }

    /// <summary>
    /// Signals the dedicated thread of each worker that is waiting for <c>RunWorkers</c>, so that the worker runs there
    /// instead of on the current thread.
    /// </summary>
    public void HandOver()
    {
        while (_woken.TryPop(out var worker))
        {
            worker.Signal();
        }
    }

    public void Dispose()
    {
        _current = null;
        HandOver();
    }

    internal void Add(ThreadWorker worker)
    {
        if (!_woken.Contains(worker))
        {
            _woken.Push(worker);
        }
    }

    internal void Replace()
    {
        lock (_lock)
        {
            try
            {
                if (_isLent && !_isReplaced)
                {
                    _startReplacement();
                    _isReplaced = true;
                }
            }
            catch (OutOfMemoryException)
            {
                // No replacement thread could be started. The blocked thread stays responsible for its main task, and
                // the next check for a blocked thread tries again.
            }
        }
    }
}

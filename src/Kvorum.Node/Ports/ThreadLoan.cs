namespace Kvorum.Node;

/// <summary>
/// Lends the creating thread to the <see cref="ThreadExecutor"/>: workers that this thread wakes run on it, inside
/// <see cref="RunWorkers"/>. A transport's reader thread can thus receive entries, write and sync them, and send the
/// acknowledgement without a context switch.
/// </summary>
/// <remarks>Use and dispose it on the thread that created it.</remarks>
public sealed class ThreadLoan : IDisposable
{
    /// <summary>
    /// The most worker runs per call of <see cref="RunWorkers"/>, so that load cannot starve the thread's own work.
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
    /// Starts a new thread that takes over this thread's own work. It is called, on any thread, when a worker blocks
    /// this thread, and is called again if it runs out of memory.
    /// </param>
    public ThreadLoan(Action startReplacement)
    {
        _startReplacement = startReplacement;
        _current = this;
    }

    internal static ThreadLoan? Current => _current;

    /// <summary>Runs the workers that this thread has woken, most recent first. The caller must hold no lock.</summary>
    /// <returns>
    /// False if another thread has taken over meanwhile, in which case this one must stop its own work.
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

    /// <summary>Signals the workers that this thread has woken to run on their own threads instead.</summary>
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
                // No thread could be started. This thread keeps its own work, and the next check tries again.
            }
        }
    }
}

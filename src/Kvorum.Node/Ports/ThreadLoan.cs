namespace Kvorum.Node;

/// <summary>
/// Lends the creating thread to the <see cref="ThreadExecutor"/>: the workers that it wakes run on it in
/// <see cref="RunWorkers"/>. A transport's reader can thus receive, write, sync and acknowledge by itself.
/// </summary>
/// <remarks>Use and dispose it on the thread that created it.</remarks>
public sealed class ThreadLoan : IDisposable
{
    /// <summary>Turns per <see cref="RunWorkers"/>, so that load cannot keep the thread from its own duty.</summary>
    private const int TurnsMax = 8;

    [ThreadStatic]
    private static ThreadLoan? _current;

    private readonly Stack<ThreadWorker> _woken = new();
    private readonly Action _startReplacement;
    private readonly Lock _lock = new();
    private volatile bool _isLent;
    private bool _isReplaced;

    /// <param name="startReplacement">
    /// Starts another thread for this thread's duty. Called on any thread when a turn blocks, until it succeeds.
    /// </param>
    public ThreadLoan(Action startReplacement)
    {
        _startReplacement = startReplacement;
        _current = this;
    }

    internal static ThreadLoan? Current => _current;

    /// <summary>Runs the workers that this thread has woken, the latest first. Call it under no lock.</summary>
    /// <returns>False if the thread was replaced meanwhile; it must then give up its duty.</returns>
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

    /// <summary>Leaves the workers that this thread has woken to their own threads.</summary>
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
                // No thread could start. This one keeps its duty, and the next tick tries again.
            }
        }
    }
}

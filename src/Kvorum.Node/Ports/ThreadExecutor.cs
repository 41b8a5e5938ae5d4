namespace Kvorum.Node;

/// <summary>
/// The live executor. Each worker has a thread, but a <see cref="Handoff"/> lets a short turn run on the thread that
/// asked for it, which saves a context switch. Completions run on the thread pool.
/// </summary>
/// <remarks>
/// Only this class, its workers and <see cref="ThreadLoan"/> manage threads. The rest of the project uses
/// <see cref="IExecutor"/>.
/// </remarks>
public sealed class ThreadExecutor : IExecutor
{
    private readonly Lock _lock = new();
    private volatile ThreadWorker[] _workers = [];

    public IWorker Attach(string name, Action turn, TimeSpan? every = null)
    {
        var worker = new ThreadWorker(name, turn, every, Supervise);
        lock (_lock)
        {
            _workers = [.. _workers.Where(other => !other.IsStopped), worker];
        }

        worker.StartThread();
        return worker;
    }

    public void Queue(IThreadPoolWorkItem work) => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);

    /// <summary>
    /// Checks all workers for blocked turns. It runs on the threads of periodic workers, which never run another
    /// worker's turn.
    /// </summary>
    private void Supervise()
    {
        foreach (var worker in _workers)
        {
            worker.Supervise();
        }
    }
}

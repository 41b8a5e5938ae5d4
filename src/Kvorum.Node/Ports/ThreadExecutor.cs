namespace Kvorum.Node;

/// <summary>
/// The production executor. Each worker has its own thread. With a <see cref="Handoff"/>, however, a worker can run
/// briefly on the thread that woke it, which saves a context switch. Callers' continuations run on the thread pool.
/// </summary>
/// <remarks>
/// Only this class, its workers and <see cref="ThreadLoan"/> manage threads. The rest of the project uses
/// <see cref="IExecutor"/>.
/// </remarks>
internal sealed class ThreadExecutor : IExecutor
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
    /// Checks whether any worker is blocked while running on a thread other than its own (see <c>ThreadLoan</c>). This
    /// check runs on the threads of the periodic workers. Those threads never run other workers, so other workers
    /// cannot block the check.
    /// </summary>
    private void Supervise()
    {
        foreach (var worker in _workers)
        {
            worker.Supervise();
        }
    }
}

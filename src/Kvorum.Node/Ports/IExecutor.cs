namespace Kvorum.Node;

/// <summary>Runs a node's work: on threads in production, and in virtual time in the simulator.</summary>
internal interface IExecutor
{
    /// <summary>Creates a worker that calls <paramref name="turn"/> after each wake-up, never concurrently.</summary>
    /// <param name="name">For thread names and traces.</param>
    /// <param name="turn">Does all pending work and returns. It may block on I/O, and must not throw.</param>
    /// <param name="every">
    /// The interval at which the worker also wakes automatically, or null for none. While the worker is idle, the
    /// actual interval may be up to three times as long.
    /// </param>
    IWorker Attach(string name, Action turn, TimeSpan? every = null);

    /// <summary>
    /// Queues a work item that runs the continuations of the node's callers. Work items may run on any thread and in
    /// any order.
    /// </summary>
    void Queue(IThreadPoolWorkItem work);
}

/// <summary>
/// Runs one component's work function, one call at a time. The code refers to each such call as a "turn".
/// </summary>
internal interface IWorker
{
    /// <summary>
    /// Ensures that the work function is called at least once after this call. Several wake-ups before the work
    /// function starts result in only one call. Thread-safe.
    /// </summary>
    void Wake();

    /// <summary>
    /// Ensures that the worker's function runs after this call, but lets the executor run it on a thread other than the
    /// worker's own.
    /// </summary>
    void Wake(Handoff handoff) => Wake();

    /// <summary>
    /// Stops the worker. If its work function is running, waits for it to return, unless the work function itself is
    /// the caller.
    /// </summary>
    void Stop();
}

/// <summary>
/// Selects another thread on which a woken worker may run. Running there instead of on the worker's dedicated thread
/// saves a context switch.
/// </summary>
internal enum Handoff
{
    /// <summary>
    /// Run on the calling thread once it has finished its current work, if that thread has offered to run workers
    /// through a <see cref="ThreadLoan"/>.
    /// </summary>
    AfterTurn,

    /// <summary>
    /// Run on the thread pool, after the callers that are already queued there. One run of the worker can then handle
    /// the requests of all those callers.
    /// </summary>
    AfterCallers,
}

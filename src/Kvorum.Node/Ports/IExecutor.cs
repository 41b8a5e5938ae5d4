namespace Kvorum.Node;

/// <summary>Runs a node's work: on threads in production, and in virtual time in the simulator.</summary>
public interface IExecutor
{
    /// <summary>Creates a worker that calls <paramref name="turn"/> after each wake-up, never concurrently.</summary>
    /// <param name="name">For thread names and traces.</param>
    /// <param name="turn">Does all pending work and returns. It may block on I/O, and must not throw.</param>
    /// <param name="every">
    /// The interval at which the worker also wakes automatically, or null for none. It may be up to three times as long
    /// while the worker is idle.
    /// </param>
    IWorker Attach(string name, Action turn, TimeSpan? every = null);

    /// <summary>Queues callers' continuations, to run on any thread and in any order.</summary>
    void Queue(IThreadPoolWorkItem work);
}

/// <summary>Runs one component's work serially. Each call of its work function is a turn.</summary>
public interface IWorker
{
    /// <summary>
    /// Ensures that the worker's function runs (a turn) after this call. Several calls before the turn starts cause
    /// only one turn. Thread-safe.
    /// </summary>
    void Wake();

    /// <summary>
    /// Ensures that the worker's function runs after this call, but lets the executor run it on a thread other than the
    /// worker's own.
    /// </summary>
    void Wake(Handoff handoff) => Wake();

    /// <summary>
    /// Stops the worker, and waits for a running call of its function to return, unless called from that function.
    /// </summary>
    void Stop();
}

/// <summary>The thread on which a woken worker may run instead of its own, which saves a context switch.</summary>
public enum Handoff
{
    /// <summary>On the calling thread after its current work, if that thread has a <see cref="ThreadLoan"/>.</summary>
    AfterTurn,

    /// <summary>
    /// On the thread pool, behind the callers that are queued there, so that one run of the worker serves them all.
    /// </summary>
    AfterCallers,
}

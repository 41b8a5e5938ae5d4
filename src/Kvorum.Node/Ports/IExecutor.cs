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
    /// <summary>Makes sure a turn begins after this call. Any thread; wakes before a turn begins coalesce.</summary>
    void Wake();

    /// <summary>
    /// Ensures that a turn begins after this call, but lets the executor run it on a thread other than the worker's
    /// own.
    /// </summary>
    void Wake(Handoff handoff) => Wake();

    /// <summary>Waits for the running turn to end (unless called from it); no turn begins afterwards.</summary>
    void Stop();
}

/// <summary>Where a turn may run instead of on its worker's thread.</summary>
public enum Handoff
{
    /// <summary>On the calling thread after its current work, if that thread has a <see cref="ThreadLoan"/>.</summary>
    AfterTurn,

    /// <summary>On the thread pool, behind the callers queued there, so that one turn serves them all.</summary>
    AfterCallers,
}

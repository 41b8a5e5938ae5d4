namespace Kvorum.Node;

/// <summary>Where work runs: on threads of its own in a live node, in virtual time in the simulator.</summary>
public interface IExecutor
{
    /// <summary>
    /// Makes a worker that calls <paramref name="turn"/> after each wake, never twice at the same time.
    /// </summary>
    /// <param name="name">For thread names and traces.</param>
    /// <param name="turn">Does all work that is there, then returns; may block in I/O; never throws.</param>
    /// <param name="every">
    /// Wakes it by itself this often, too, or up to three times as rarely while nothing else wakes it. Null: never.
    /// </param>
    IWorker Attach(string name, Action turn, TimeSpan? every = null);

    /// <summary>Runs work that belongs to callers (their continuations) soon, anywhere, in any order.</summary>
    void Queue(IThreadPoolWorkItem work);
}

/// <summary>A place where one component's work runs, one turn at a time.</summary>
public interface IWorker
{
    /// <summary>Makes sure a turn begins after this call. Any thread; wakes before a turn begins coalesce.</summary>
    void Wake();

    /// <summary>The same, but the executor may run the turn on a thread other than the worker's own.</summary>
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

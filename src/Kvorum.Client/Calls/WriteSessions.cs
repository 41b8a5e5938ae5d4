using System.Collections.Concurrent;

namespace Kvorum.Client;

/// <summary>
/// A client session and a sequence number. The cluster applies a write with a given stamp only once (thesis §6.3).
/// </summary>
internal readonly record struct SessionStamp(string Session, ulong Sequence)
{
    /// <summary>Returns a new random session id with sequence number 1.</summary>
    public static SessionStamp New() => new(Guid.NewGuid().ToString("N"), 1);

    public SessionStamp Next() => this with { Sequence = Sequence + 1 };
}

/// <summary>
/// A pool of client sessions. Each write in flight has its own, so that a session's sequence numbers are consecutive
/// and no write waits for another.
/// </summary>
internal sealed class WriteSessions
{
    /// <summary>
    /// The maximum number of idle sessions. The cluster keeps 100,000 in total, and evicts the oldest.
    /// </summary>
    private const int FreeMax = 1_000;

    private readonly ConcurrentStack<SessionStamp> _free = new();
    private int _freeCount;

    /// <summary>
    /// Takes an idle session with its next sequence number. Returns false if a new session must be opened.
    /// </summary>
    public bool TryTake(out SessionStamp next)
    {
        if (!_free.TryPop(out next))
        {
            return false;
        }

        Interlocked.Decrement(ref _freeCount);
        return true;
    }

    /// <summary>Discards all idle sessions, because the cluster has expired them.</summary>
    public void Clear()
    {
        while (TryTake(out _))
        {
            // Pop until the stack is empty. A session that is returned concurrently may remain, which is harmless,
            // because the cluster has just accepted it.
        }
    }

    /// <summary>Returns a session to the pool, once the outcome of its last write is known.</summary>
    public void Return(SessionStamp done)
    {
        if (Interlocked.Increment(ref _freeCount) <= FreeMax)
        {
            _free.Push(done.Next());
        }
        else
        {
            Interlocked.Decrement(ref _freeCount);
        }
    }
}

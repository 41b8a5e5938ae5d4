namespace Kvorum.Node;

/// <summary>
/// A queue of waiters for one resource. The user who currently holds the least of the resource is served first, and
/// each user's waiters are served in order. Not thread-safe.
/// </summary>
/// <param name="heldBy">Returns how much of the resource a user currently holds.</param>
internal sealed class FairQueue<TUser, TWaiter>(Func<TUser, long> heldBy)
    where TUser : notnull
    where TWaiter : class
{
    /// <summary>
    /// A queue of waiters for each user that has any. When a user is served, that user's queue moves to the end of this
    /// list, so that users who hold equal amounts of the resource are served round-robin.
    /// </summary>
    private readonly List<UserQueue> _queues = [];

    /// <summary>The total number of waiters. Any thread may read it.</summary>
    public int Count { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    public LinkedListNode<TWaiter>? Next => _queues.MinBy(queue => heldBy(queue.User))?.Waiters.First;

    public int CountOf(TUser user) => QueueOf(user)?.Waiters.Count ?? 0;

    public TWaiter[] ToArray() => [.. _queues.SelectMany(static queue => queue.Waiters)];

    public void Add(TUser user, LinkedListNode<TWaiter> waiter)
    {
        if (QueueOf(user) is not { } queue)
        {
            queue = new UserQueue(user, []);
            _queues.Add(queue);
        }

        queue.Waiters.AddLast(waiter);
        Count++;
    }

    /// <returns>False if the waiter was already removed.</returns>
    public bool Remove(LinkedListNode<TWaiter> waiter)
    {
        if (_queues.Find(queue => queue.Waiters == waiter.List) is not { } queue)
        {
            return false;
        }

        queue.Waiters.Remove(waiter);
        Count--;
        _queues.Remove(queue);
        if (queue.Waiters.Count > 0)
        {
            _queues.Add(queue);
        }

        return true;
    }

    private UserQueue? QueueOf(TUser user) => _queues.Find(queue => queue.User.Equals(user));

    private sealed record UserQueue(TUser User, LinkedList<TWaiter> Waiters);
}

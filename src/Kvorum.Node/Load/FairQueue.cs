namespace Kvorum.Node;

/// <summary>
/// Waiters for one resource. The user who holds least of it goes first, and each user's waiters keep their order.
/// Not thread-safe.
/// </summary>
/// <param name="heldBy">How much a user holds now.</param>
internal sealed class FairQueue<TUser, TWaiter>(Func<TUser, long> heldBy)
    where TUser : notnull
    where TWaiter : class
{
    /// <summary>
    /// One non-empty queue per user. The one served last moves to the end, so users with equal holdings take turns.
    /// </summary>
    private readonly List<Line> _lines = [];

    /// <summary>The total number of waiters. Any thread may read it.</summary>
    public int Count { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    public LinkedListNode<TWaiter>? Next => _lines.MinBy(line => heldBy(line.User))?.Waiters.First;

    public int CountOf(TUser user) => LineOf(user)?.Waiters.Count ?? 0;

    public TWaiter[] ToArray() => [.. _lines.SelectMany(static line => line.Waiters)];

    public void Add(TUser user, LinkedListNode<TWaiter> waiter)
    {
        if (LineOf(user) is not { } line)
        {
            line = new Line(user, []);
            _lines.Add(line);
        }

        line.Waiters.AddLast(waiter);
        Count++;
    }

    /// <returns>False if the waiter was already removed.</returns>
    public bool Remove(LinkedListNode<TWaiter> waiter)
    {
        if (_lines.Find(line => line.Waiters == waiter.List) is not { } line)
        {
            return false;
        }

        line.Waiters.Remove(waiter);
        Count--;
        _lines.Remove(line);
        if (line.Waiters.Count > 0)
        {
            _lines.Add(line);
        }

        return true;
    }

    private Line? LineOf(TUser user) => _lines.Find(line => line.User.Equals(user));

    private sealed record Line(TUser User, LinkedList<TWaiter> Waiters);
}

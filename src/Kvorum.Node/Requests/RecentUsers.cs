namespace Kvorum.Node;

/// <summary>Tells whether a user has the node to itself, from the last two users seen. Thread-safe.</summary>
/// <param name="windowTicks">How long a user counts as active after a request.</param>
internal sealed class RecentUsers(long windowTicks)
{
    private const long Never = long.MinValue / 2;

    private Seen _seen = new("", Never, Never);

    /// <summary>Writes at most twice per tick, however many requests there are.</summary>
    public void Add(string user, long now)
    {
        while (Volatile.Read(ref _seen) is var seen && now > (seen.User == user ? seen.At : seen.OtherAt))
        {
            var next = new Seen(user, now, seen.User == user ? seen.OtherAt : seen.At);
            Interlocked.CompareExchange(ref _seen, next, seen);
        }
    }

    public bool HasOtherThan(string user, long now) =>
        Volatile.Read(ref _seen) is var seen && now - (seen.User == user ? seen.OtherAt : seen.At) < windowTicks;

    /// <param name="OtherAt">When any other user was last seen.</param>
    private sealed record Seen(string User, long At, long OtherAt);
}

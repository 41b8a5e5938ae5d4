namespace Kvorum.Node;

/// <summary>
/// Spaces out each user's expensive writes, so that a series of them cannot occupy the log or the apply thread.
/// Thread-safe.
/// </summary>
/// <param name="burst">A user who has been idle may use this much of its rate at once.</param>
internal sealed class WorkPace(TimeSpan burst, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly long _start = time.GetTimestamp();

    /// <summary>When the work admitted for each user will have been paid for.</summary>
    private readonly SortedDictionary<string, TimeSpan> _paidAt = new(StringComparer.Ordinal);

    /// <summary>How long the user's next write would wait.</summary>
    public TimeSpan WaitOf(string user)
    {
        lock (_lock)
        {
            return WaitAt(user, time.GetElapsedTime(_start));
        }
    }

    /// <summary>A write waits only for earlier ones, so one of any size gets its turn.</summary>
    /// <returns>How long it must wait; null if that exceeds the maximum, and nothing was charged.</returns>
    public TimeSpan? TryCharge(string user, long units, long unitsPerSecond, TimeSpan waitMax)
    {
        if (units <= 0)
        {
            return TimeSpan.Zero;
        }

        lock (_lock)
        {
            var now = time.GetElapsedTime(_start);
            var wait = WaitAt(user, now);
            if (wait > waitMax)
            {
                return null;
            }

            if (!_paidAt.TryGetValue(user, out var paidAt))
            {
                _paidAt.Where(other => other.Value < now).ToList().ForEach(other => _paidAt.Remove(other.Key));
            }

            var cost = TimeSpan.FromTicks(units * TimeSpan.TicksPerSecond / unitsPerSecond);
            _paidAt[user] = (paidAt > now ? paidAt : now) + cost;
            return wait;
        }
    }

    private TimeSpan WaitAt(string user, TimeSpan now) =>
        TimeSpan.FromTicks(Math.Max(0, (_paidAt.GetValueOrDefault(user) - now - burst).Ticks));
}

namespace Kvorum.Server;

/// <summary>
/// Suppresses repeated log messages: each reason is logged at most once in 30 s. Remote parties control part of the
/// text, so the number of distinct reasons is limited too.
/// </summary>
internal sealed class RepeatedReason(TimeProvider time)
{
    /// <summary>The maximum distinct reasons in 30 s. Further ones are not logged.</summary>
    internal const int ReasonsMax = 16;

    private readonly Lock _lock = new();

    /// <summary>When each reason was last logged.</summary>
    private readonly Dictionary<string, long> _told = new(StringComparer.Ordinal);

    public bool IsWorthLogging(string reason)
    {
        lock (_lock)
        {
            var now = time.GetTimestamp();
            foreach (var (known, at) in _told)
            {
                if (time.GetElapsedTime(at, now) >= PeerLimits.RepeatLogAfter)
                {
                    _told.Remove(known);
                }
            }

            return _told.Count < ReasonsMax && _told.TryAdd(reason, now);
        }
    }

    /// <summary>Resets after a success, so that the next failure is logged.</summary>
    public void Forget()
    {
        lock (_lock)
        {
            _told.Clear();
        }
    }
}

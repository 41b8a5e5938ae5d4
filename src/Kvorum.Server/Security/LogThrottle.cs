using Kvorum.Server.Settings;

namespace Kvorum.Server.Security;

/// <summary>
/// Suppresses repeated log messages: each reason is logged at most once in 30 s. Remote parties control part of the
/// text, so the number of distinct reasons is limited too.
/// </summary>
internal sealed class LogThrottle(TimeProvider time)
{
    /// <summary>The maximum distinct reasons in 30 s. Further ones are not logged.</summary>
    internal const int ReasonsMax = 16;

    private readonly Lock _lock = new();

    /// <summary>When each reason was last logged.</summary>
    private readonly Dictionary<string, long> _loggedAt = new(StringComparer.Ordinal);

    public bool IsWorthLogging(string reason)
    {
        lock (_lock)
        {
            var now = time.GetTimestamp();
            foreach (var (known, at) in _loggedAt)
            {
                if (time.GetElapsedTime(at, now) >= PeerLimits.RepeatLogAfter)
                {
                    _loggedAt.Remove(known);
                }
            }

            return _loggedAt.Count < ReasonsMax && _loggedAt.TryAdd(reason, now);
        }
    }

    /// <summary>Resets after a success, so that the next failure is logged.</summary>
    public void Forget()
    {
        lock (_lock)
        {
            _loggedAt.Clear();
        }
    }
}

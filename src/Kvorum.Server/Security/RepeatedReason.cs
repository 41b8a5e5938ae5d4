namespace Kvorum.Server;

/// <summary>
/// Lets a failure through to the log when its reason is new, and at most each 30 s otherwise. Whoever connects decides
/// some of the words, so only so many reasons are news at a time.
/// </summary>
internal sealed class RepeatedReason(TimeProvider time)
{
    /// <summary>The most reasons within 30 s; what comes beyond is not told.</summary>
    internal const int ReasonsMax = 16;

    private readonly Lock _lock = new();

    /// <summary>When each was told.</summary>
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

    /// <summary>It worked: the next failure is news again.</summary>
    public void Forget()
    {
        lock (_lock)
        {
            _told.Clear();
        }
    }
}

using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Logs why peers are refused, with a rate limit. Each pair of peer and reason is logged immediately, and then at most
/// once a minute with a count of the repeats. Thread-safe.
/// </summary>
internal sealed class RefusalLog(TimeProvider time, NodeNames names, ILogger logger)
{
    /// <summary>
    /// The maximum number of (peer, reason) pairs that are rate-limited separately. All further pairs share one rate
    /// limit.
    /// </summary>
    public const int KnownMax = 64;

    public static readonly TimeSpan RepeatAfter = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, (long At, long Silent)> _known = new(StringComparer.Ordinal);

    public void Refused(ulong peer, string reason)
    {
        long silent;
        lock (_lock)
        {
            var key = $"{peer:x} {reason}";
            if (!_known.ContainsKey(key) && _known.Count >= KnownMax && !ForgetOld())
            {
                peer = 0;
                reason = "too many distinct peers or reasons to log separately.";
                key = reason;
            }

            var now = time.GetTimestamp();
            var isKnown = _known.TryGetValue(key, out var last);
            if (isKnown && time.GetElapsedTime(last.At, now) < RepeatAfter)
            {
                _known[key] = last with { Silent = last.Silent + 1 };
                return;
            }

            silent = last.Silent;
            _known[key] = (now, 0);
        }

        if (silent == 0)
        {
            Log.PeerRefused(logger, names.NameOrId(peer), reason);
        }
        else
        {
            Log.PeerRefusedAgain(logger, names.NameOrId(peer), silent, reason);
        }
    }

    /// <returns>Whether the table has space for another entry.</returns>
    private bool ForgetOld()
    {
        foreach (var (key, last) in _known.ToArray())
        {
            if (time.GetElapsedTime(last.At) >= RepeatAfter)
            {
                _known.Remove(key);
            }
        }

        return _known.Count < KnownMax;
    }
}

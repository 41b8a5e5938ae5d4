using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Delays log truncations by <see cref="NodeOptions.LogCutDelay"/>. Used on the replica's thread.</summary>
internal sealed class DelayedTruncations(long delayTicks)
{
    /// <summary>The pending truncations: at most one for each tick of the delay.</summary>
    private readonly Queue<(long Tick, EntryId Kept)> _pending = new();
    private EntryId? _requested;
    private long _now;

    /// <returns>False if the caller must truncate the log now.</returns>
    public bool TryDelay(EntryId kept, bool isUrgent)
    {
        if (isUrgent || delayTicks == 0)
        {
            Clear();
            return false;
        }

        _requested = kept;
        return true;
    }

    public void Clear()
    {
        _pending.Clear();
        _requested = null;
    }

    /// <returns>The entry up to which to truncate the log, or null if no truncation is due.</returns>
    public EntryId? Tick(bool isUrgent)
    {
        _now++;
        if (_requested is { } kept)
        {
            _pending.Enqueue((_now + delayTicks, kept));
            _requested = null;
        }

        EntryId? due = null;
        while (_pending.TryPeek(out var truncation) && (isUrgent || truncation.Tick <= _now))
        {
            due = _pending.Dequeue().Kept;
        }

        return due;
    }
}

namespace Kvorum.Node;

/// <summary>
/// Remembers the state hash at the last two multiples of 16, 256, 4,096 and 65,536 log entries. Busy replicas are
/// rarely at the same index, but they share a multiple of each stride that exceeds their distance. Thread-safe.
/// </summary>
internal sealed class RecentHashes
{
    private const int StrideBits = 4;
    private const int StrideCount = 4;

    private readonly Lock _lock = new();
    private readonly (ulong Index, ulong Hash)[] _slots = new (ulong, ulong)[2 * StrideCount];

    public void OnApplied(ulong index, ulong hash)
    {
        var strides = Math.Min(StrideCount, (int)ulong.TrailingZeroCount(index) / StrideBits);
        for (var slot = 0; slot < 2 * strides; slot += 2)
        {
            lock (_lock)
            {
                _slots[slot + 1] = _slots[slot];
                _slots[slot] = (index, hash);
            }
        }
    }

    /// <summary>Forgets the hashes of a state that a snapshot has replaced.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            Array.Clear(_slots);
        }
    }

    /// <summary>Returns the hashes in the order of their indexes.</summary>
    public (ulong Index, ulong Hash)[] ToArray()
    {
        lock (_lock)
        {
            return [.. _slots.Where(slot => slot.Index > 0).Distinct().Order()];
        }
    }
}

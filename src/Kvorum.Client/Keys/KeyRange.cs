namespace Kvorum.Client;

/// <summary>A contiguous range of keys, as in etcd's RangeRequest.</summary>
/// <param name="From">The first key.</param>
/// <param name="End">
/// The exclusive end. Empty selects only <paramref name="From"/>, and a single zero byte means no end.
/// </param>
public readonly record struct KeyRange(Bytes From, Bytes End)
{
    private static readonly byte[] Zero = [0];

    /// <summary>All keys.</summary>
    public static KeyRange All { get; } = new(Zero, Zero);

    /// <summary>One key.</summary>
    public static KeyRange Of(Bytes key) => new(key, default);

    /// <summary>All keys with this prefix; an empty prefix means all keys.</summary>
    public static KeyRange Prefix(Bytes prefix) => prefix.IsEmpty ? All : new KeyRange(prefix, EndOf(prefix));

    /// <summary>This key and all that come after it.</summary>
    public static KeyRange StartingAt(Bytes from) => new(from.IsEmpty ? Zero : from, Zero);

    /// <summary>The keys from <paramref name="from"/> (inclusive) to <paramref name="end"/> (exclusive).</summary>
    public static KeyRange Between(Bytes from, Bytes end) => new(from, end);

    /// <summary>
    /// Returns the smallest key that sorts after all keys with the prefix. It increments the prefix's last byte that is
    /// not 0xFF, and drops the bytes after it.
    /// </summary>
    private static Bytes EndOf(Bytes prefix)
    {
        var end = prefix.ToArray();
        for (var i = end.Length - 1; i >= 0; i--)
        {
            if (end[i] < byte.MaxValue)
            {
                end[i]++;
                return end.AsMemory(0, i + 1).ToArray();
            }
        }

        return Zero; // The prefix is all 0xFF bytes, so the range has no upper bound.
    }
}

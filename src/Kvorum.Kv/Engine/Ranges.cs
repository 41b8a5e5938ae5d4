namespace Kvorum.Kv;

/// <summary>Interprets etcd's range notation of key and range_end (etcd v3 API, RangeRequest).</summary>
internal static class Ranges
{
    /// <summary>Converts a key and a non-empty range end to a range. A single zero byte means no upper bound.</summary>
    public static KeyRange Of(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd) =>
        IsOpen(rangeEnd)
            ? KeyRange.From(key)
            : KeyRange.Between(key, rangeEnd);

    /// <summary>
    /// Whether <paramref name="candidate"/> lies in the range. An empty range end selects only <paramref name="key"/>.
    /// </summary>
    public static bool Contains(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd, ReadOnlySpan<byte> candidate)
    {
        if (rangeEnd.IsEmpty)
        {
            return candidate.SequenceEqual(key);
        }

        return candidate.SequenceCompareTo(key) >= 0
            && (IsOpen(rangeEnd) || candidate.SequenceCompareTo(rangeEnd) < 0);
    }

    /// <summary>
    /// The first key after all keys that start with <paramref name="prefix"/>, or a zero byte if there is no such key.
    /// </summary>
    public static byte[] EndOfPrefix(ReadOnlySpan<byte> prefix)
    {
        var length = prefix.Length;
        while (length > 0 && prefix[length - 1] == byte.MaxValue)
        {
            length--;
        }

        if (length == 0)
        {
            return [0];
        }

        var end = prefix[..length].ToArray();
        end[length - 1]++;
        return end;
    }

    private static bool IsOpen(ReadOnlySpan<byte> rangeEnd) => rangeEnd is [0];
}

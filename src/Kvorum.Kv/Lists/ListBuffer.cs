namespace Kvorum.Kv;

/// <summary>
/// A reusable buffer for list values and their deltas. It grows to fit the largest one that it has held.
/// </summary>
internal sealed class ListBuffer
{
    private byte[] _bytes = [];

    /// <summary>
    /// Returns the buffer's first <paramref name="length"/> bytes, growing it if needed and keeping its content. The
    /// span is valid until the next call.
    /// </summary>
    public Span<byte> Take(int length)
    {
        if (_bytes.Length < length)
        {
            var larger = LargeArray.Allocate(Math.Max(length, Math.Min(2 * _bytes.Length, KvLimits.ValueBytesMax)));
            _bytes.CopyTo(larger, 0);
            _bytes = larger;
        }

        return _bytes.AsSpan(0, length);
    }

    /// <summary>Replaces the content with a row's value.</summary>
    public ReadOnlySpan<byte> Set(scoped in Row row)
    {
        var value = Take(row.ValueLength);
        row.CopyValueTo(value);
        return value;
    }

    /// <summary>Applies a delta to the list in the buffer, and returns the new list.</summary>
    public ReadOnlySpan<byte> Apply(scoped ListDelta delta)
    {
        var list = Take(delta.ListLength);
        delta.Suffix.CopyTo(list[delta.Offset..]);
        return list;
    }
}

namespace Kvorum.Kv;

/// <summary>A reusable buffer for lists and deltas; grows to the largest one.</summary>
internal sealed class ListBuffer
{
    private byte[] _bytes = [];

    /// <summary>The first <paramref name="length"/> bytes, valid until the next call. Keeps the content.</summary>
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

    /// <summary>Turns the list in the buffer into its next version.</summary>
    public ReadOnlySpan<byte> Apply(scoped ListDelta delta)
    {
        var list = Take(delta.ListLength);
        delta.Suffix.CopyTo(list[delta.Offset..]);
        return list;
    }
}

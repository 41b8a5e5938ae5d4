namespace Kvorum.Kv;

/// <summary>The access that a permission grants. The numeric values are persisted.</summary>
[Flags]
internal enum KeyAccess : byte
{
    None = 0,
    Read = 1,
    Write = 2,
    ReadWrite = Read | Write,
}

/// <summary>Access to a key or a range of keys.</summary>
/// <param name="End">
/// The same as etcd's range_end: empty for a single key, a zero byte for no upper bound, and otherwise the exclusive
/// end of the range.
/// </param>
internal sealed record KeyPermission(KeyAccess Access, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> End)
{
    internal const int EncodedBytesMin = 1 + 2 + 2;

    internal int EncodedBytes => EncodedBytesMin + Key.Length + End.Length;

    internal bool IsEncodable =>
        Access <= KeyAccess.ReadWrite && Math.Max(Key.Length, End.Length) <= KvLimits.KeyBytesMax;

    internal bool IsGrantable =>
        Access != KeyAccess.None && !Key.IsEmpty && Ranges.Contains(Key.Span, End.Span, Key.Span);

    /// <summary>
    /// Decodes a permission. It copies the keys, so that a stored permission does not keep a log buffer alive.
    /// </summary>
    internal static KeyPermission Read(ref ByteReader input) => new(
        (KeyAccess)input.U8AtMost((byte)KeyAccess.ReadWrite), input.Span(input.U16()).ToArray(),
        input.Span(input.U16()).ToArray());

    internal void Write(ref ByteWriter output)
    {
        output.U8((byte)Access);
        output.U16(Key.Length);
        output.Bytes(Key.Span);
        output.U16(End.Length);
        output.Bytes(End.Span);
    }

    internal bool HasSameRange(KeyPermission other) =>
        Key.Span.SequenceEqual(other.Key.Span) && End.Span.SequenceEqual(other.End.Span);
}

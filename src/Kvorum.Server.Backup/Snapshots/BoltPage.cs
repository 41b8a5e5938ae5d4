using System.Buffers;
using System.Buffers.Binary;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Builds a page: the rows of a leaf, or the first keys of a branch's children. Keys must be added in ascending order.
/// </summary>
internal sealed class BoltPage(ushort kind)
{
    private readonly List<Element> _elements = [];
    private byte[] _bytes = new byte[BoltFormat.PageBytes];
    private int _used;

    public int Count => _elements.Count;

    public ReadOnlySpan<byte> FirstKey => _elements.Count > 0 ? _bytes.AsSpan(0, _elements[0].KeyLength) : [];

    public bool HasSpaceFor(int keyLength, int valueLength) =>
        SizeOf(_elements.Count + 1, _used + keyLength + valueLength) <= BoltFormat.PageBytes;

    /// <param name="flagsOrChild">The element's flags in a leaf; the child's page number in a branch.</param>
    public void Add(ulong flagsOrChild, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var length = key.Length + value.Length;
        if (_bytes.Length - _used < length)
        {
            Array.Resize(ref _bytes, Math.Max(2 * _bytes.Length, _used + length));
        }

        key.CopyTo(_bytes.AsSpan(_used));
        value.CopyTo(_bytes.AsSpan(_used + key.Length));
        _used += length;
        _elements.Add(new Element(flagsOrChild, key.Length, value.Length));
    }

    /// <summary>Writes the first elements as one page, and keeps the rest for the next.</summary>
    /// <returns>The number of pages written, including overflow pages for a large element.</returns>
    public int Write(int count, ulong number, IBufferWriter<byte> output)
    {
        var bytes = 0;
        for (var i = 0; i < count; i++)
        {
            bytes += _elements[i].Length;
        }

        var size = SizeOf(count, bytes);
        var pages = (size + BoltFormat.PageBytes - 1) / BoltFormat.PageBytes;
        var page = output.GetSpan(pages * BoltFormat.PageBytes)[..(pages * BoltFormat.PageBytes)];
        BoltFormat.WritePageHeader(page, number, kind, count, pages - 1);
        WriteElements(page, count);
        _bytes.AsSpan(0, bytes).CopyTo(page[(size - bytes)..]);
        page[size..].Clear();
        output.Advance(page.Length);

        _bytes.AsSpan(bytes, _used - bytes).CopyTo(_bytes);
        _used -= bytes;
        _elements.RemoveRange(0, count);
        return pages;
    }

    private static int SizeOf(int count, int bytes) =>
        BoltFormat.PageHeaderBytes + (count * BoltFormat.ElementBytes) + bytes;

    /// <summary>Writes the element headers. Each stores its key's offset relative to the header itself.</summary>
    private void WriteElements(Span<byte> page, int count)
    {
        var start = BoltFormat.PageHeaderBytes;
        var key = SizeOf(count, 0);
        for (var i = 0; i < count; i++)
        {
            var element = _elements[i];
            var output = page.Slice(start, BoltFormat.ElementBytes);
            if (kind == BoltFormat.LeafKind)
            {
                BinaryPrimitives.WriteUInt32LittleEndian(output, (uint)element.FlagsOrChild);
                BinaryPrimitives.WriteUInt32LittleEndian(output[4..], (uint)(key - start));
                BinaryPrimitives.WriteUInt32LittleEndian(output[8..], (uint)element.KeyLength);
                BinaryPrimitives.WriteUInt32LittleEndian(output[12..], (uint)element.ValueLength);
            }
            else
            {
                BinaryPrimitives.WriteUInt32LittleEndian(output, (uint)(key - start));
                BinaryPrimitives.WriteUInt32LittleEndian(output[4..], (uint)element.KeyLength);
                BinaryPrimitives.WriteUInt64LittleEndian(output[8..], element.FlagsOrChild);
            }

            start += BoltFormat.ElementBytes;
            key += element.Length;
        }
    }

    private readonly record struct Element(ulong FlagsOrChild, int KeyLength, int ValueLength)
    {
        public int Length => KeyLength + ValueLength;
    }
}

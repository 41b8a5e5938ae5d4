using System.Text;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>Reads the header blocks of one connection, in order (HPACK, RFC 7541).</summary>
internal sealed class HeaderReader
{
    /// <summary>The default size of the dynamic table, which this client never changes.</summary>
    private const int TableBytesMax = 4096;

    /// <summary>The static table (RFC 7541, appendix A).</summary>
    private static readonly HeaderField[] StaticTable =
    [
        new(":authority", ""), new(":method", "GET"), new(":method", "POST"), new(":path", "/"),
        new(":path", "/index.html"), new(":scheme", "http"), new(":scheme", "https"), new(":status", "200"),
        new(":status", "204"), new(":status", "206"), new(":status", "304"), new(":status", "400"),
        new(":status", "404"), new(":status", "500"), new("accept-charset", ""),
        new("accept-encoding", "gzip, deflate"), new("accept-language", ""), new("accept-ranges", ""),
        new("accept", ""), new("access-control-allow-origin", ""), new("age", ""), new("allow", ""),
        new("authorization", ""), new("cache-control", ""), new("content-disposition", ""),
        new("content-encoding", ""), new("content-language", ""), new("content-length", ""),
        new("content-location", ""), new("content-range", ""), new("content-type", ""), new("cookie", ""),
        new("date", ""), new("etag", ""), new("expect", ""), new("expires", ""), new("from", ""), new("host", ""),
        new("if-match", ""), new("if-modified-since", ""), new("if-none-match", ""), new("if-range", ""),
        new("if-unmodified-since", ""), new("last-modified", ""), new("link", ""), new("location", ""),
        new("max-forwards", ""), new("proxy-authenticate", ""), new("proxy-authorization", ""), new("range", ""),
        new("referer", ""), new("refresh", ""), new("retry-after", ""), new("server", ""), new("set-cookie", ""),
        new("strict-transport-security", ""), new("transfer-encoding", ""), new("user-agent", ""), new("vary", ""),
        new("via", ""), new("www-authenticate", ""),
    ];

    /// <summary>The dynamic table, oldest entry first.</summary>
    private readonly List<HeaderField> _dynamicTable = [];
    private int _dynamicTableBytes;
    private int _tableBytesMax = TableBytesMax;

    /// <summary>Decodes a header block and passes its fields to <paramref name="stream"/>.</summary>
    /// <exception cref="InvalidDataException">
    /// The block is malformed: nothing on this connection can be read any more.
    /// </exception>
    public void Read(ReadOnlySpan<byte> block, GrpcStream? stream)
    {
        while (!block.IsEmpty)
        {
            var kind = block[0];
            if (kind >= 0x80)
            {
                var field = FieldAt(Number(ref block, prefixBits: 7));
                stream?.Take(field);
            }
            else if (kind >= 0x40)
            {
                var field = Literal(ref block, prefixBits: 6);
                Add(field);
                stream?.Take(field);
            }
            else if (kind >= 0x20)
            {
                var bytes = Number(ref block, prefixBits: 5);
                _tableBytesMax = bytes <= TableBytesMax
                    ? bytes
                    : throw new InvalidDataException($"Header table: expected at most {TableBytesMax}, found {bytes}.");
                Shrink();
            }
            else
            {
                var field = Literal(ref block, prefixBits: 4);
                stream?.Take(field);
            }
        }
    }

    private void Add(HeaderField field)
    {
        _dynamicTable.Add(field);
        _dynamicTableBytes += field.Bytes;
        Shrink();
    }

    private void Shrink()
    {
        var gone = 0;
        while (_dynamicTableBytes > _tableBytesMax)
        {
            _dynamicTableBytes -= _dynamicTable[gone++].Bytes;
        }

        _dynamicTable.RemoveRange(0, gone);
    }

    private HeaderField FieldAt(int index) => index switch
    {
        > 0 when index <= StaticTable.Length => StaticTable[index - 1],
        > 0 when index <= StaticTable.Length + _dynamicTable.Count => _dynamicTable[^(index - StaticTable.Length)],
        _ => throw new InvalidDataException(
            $"Header field: expected one of {StaticTable.Length + _dynamicTable.Count}, found number {index}."),
    };

    private HeaderField Literal(ref ReadOnlySpan<byte> block, int prefixBits)
    {
        var index = Number(ref block, prefixBits);
        var name = index == 0 ? Text(ref block) : FieldAt(index).Name;
        return new HeaderField(name, Text(ref block));
    }

    private static string Text(ref ReadOnlySpan<byte> block)
    {
        var isHuffman = !block.IsEmpty && block[0] >= 0x80;
        var length = Number(ref block, prefixBits: 7);
        if (length > block.Length)
        {
            throw new InvalidDataException($"Header field: expected {length} bytes, found {block.Length}.");
        }

        var text = block[..length];
        block = block[length..];
        return isHuffman ? HuffmanText.Decode(text) : Encoding.Latin1.GetString(text);
    }

    /// <summary>Reads an HPACK integer with a prefix of the given length (RFC 7541 §5.1).</summary>
    private static int Number(ref ReadOnlySpan<byte> block, int prefixBits)
    {
        const int ShiftMax = 21;
        if (block.IsEmpty)
        {
            throw new InvalidDataException("Header block: expected a number, found the end.");
        }

        var most = (1 << prefixBits) - 1;
        var number = block[0] & most;
        block = block[1..];
        if (number < most)
        {
            return number;
        }

        for (var shift = 0; shift <= ShiftMax && !block.IsEmpty; shift += 7)
        {
            var next = block[0];
            block = block[1..];
            number += (next & 0x7F) << shift;
            if (next < 0x80)
            {
                return number;
            }
        }

        throw new InvalidDataException("Header block: expected a number of at most 28 bits, found a longer one.");
    }
}

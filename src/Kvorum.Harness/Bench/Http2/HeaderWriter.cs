using System.Text;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>
/// Encodes one connection's request headers with HPACK. Each field is sent in full once, and then as a one-byte index.
/// </summary>
/// <remarks>
/// With so few fields, none is ever evicted from the server's table. A header block can therefore be cached until
/// another field is added.
/// </remarks>
internal sealed class HeaderWriter(string authority, string? token)
{
    private const int KnownFields = 61;
    private const int PostMethod = 3;
    private const int HttpScheme = 6;

    private readonly List<(string Name, string Value)> _sent = [];

    /// <summary>
    /// Returns the HPACK header block for the next request. Every returned block must be sent, in order, because blocks
    /// update the connection's dynamic table.
    /// </summary>
    public ReadOnlySpan<byte> Next(GrpcPath method)
    {
        if (method.BuiltAtCount != _sent.Count)
        {
            // Record the size of the HPACK table before building the block. If Build adds fields to the table, the size
            // will differ at the next request, which then rebuilds the block with indexes for those fields.
            method.BuiltAtCount = _sent.Count;
            method.Block = Build(method.Path);
        }

        return method.Block;
    }

    private byte[] Build(string path)
    {
        using var block = new MemoryStream();
        block.WriteByte(0x80 | PostMethod);
        block.WriteByte(0x80 | HttpScheme);
        Write(block, ":path", path, knownName: 4);
        Write(block, ":authority", authority, knownName: 1);
        Write(block, "content-type", "application/grpc", knownName: 31);
        Write(block, "user-agent", "kvorum-bench", knownName: 58);
        Write(block, "te", "trailers", knownName: 0);
        if (token is not null)
        {
            Write(block, "authorization", token, knownName: 23);
        }

        return block.ToArray();
    }

    private void Write(MemoryStream block, string name, string value, int knownName)
    {
        var position = _sent.IndexOf((name, value));
        if (position >= 0)
        {
            block.WriteByte((byte)(0x80 | (KnownFields + _sent.Count - position)));
            return;
        }

        block.WriteByte((byte)(0x40 | knownName));
        if (knownName == 0)
        {
            WriteText(block, name);
        }

        WriteText(block, value);
        _sent.Add((name, value));
    }

    private static void WriteText(MemoryStream block, string text)
    {
        // Write the length as an HPACK integer with a 7-bit prefix (RFC 7541 §5.1).
        block.WriteByte((byte)Math.Min(text.Length, 0x7F));
        if (text.Length >= 0x7F)
        {
            using var rest = new BinaryWriter(block, Encoding.ASCII, leaveOpen: true);
            rest.Write7BitEncodedInt(text.Length - 0x7F);
        }

        block.Write(Encoding.ASCII.GetBytes(text));
    }
}

/// <summary>A gRPC method's path, with its cached header block for one connection.</summary>
internal sealed class GrpcPath(string path)
{
    public string Path { get; } = path;

    public int BuiltAtCount { get; set; } = -1;

    public byte[] Block { get; set; } = [];
}

using System.Text;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>
/// The header blocks of one connection's requests. Every field is sent in full once; then a byte stands for it.
/// </summary>
/// <remarks>
/// There are a handful of fields, so nothing ever leaves the server's table, and a block is the same from request to
/// request: it is built anew only when a field has been added since.
/// </remarks>
internal sealed class HeaderWriter(string authority, string? token)
{
    private const int KnownFields = 61;
    private const int PostMethod = 3;
    private const int HttpScheme = 6;

    private readonly List<(string Name, string Value)> _sent = [];

    /// <summary>The block of the next request to <paramref name="method"/>; send it, and all in order.</summary>
    public ReadOnlySpan<byte> Next(GrpcPath method)
    {
        if (method.BuiltAtCount != _sent.Count)
        {
            // Built with what was sent before; when this adds fields, the next request gets another block.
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
        var place = _sent.IndexOf((name, value));
        if (place >= 0)
        {
            block.WriteByte((byte)(0x80 | (KnownFields + _sent.Count - place)));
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
        // An integer with a 7-bit prefix (RFC 7541, section 5.1).
        block.WriteByte((byte)Math.Min(text.Length, 0x7F));
        if (text.Length >= 0x7F)
        {
            using var rest = new BinaryWriter(block, Encoding.ASCII, leaveOpen: true);
            rest.Write7BitEncodedInt(text.Length - 0x7F);
        }

        block.Write(Encoding.ASCII.GetBytes(text));
    }
}

/// <summary>A method to call on one connection, with its header block as it was last built.</summary>
internal sealed class GrpcPath(string path)
{
    public string Path { get; } = path;

    public int BuiltAtCount { get; set; } = -1;

    public byte[] Block { get; set; } = [];
}

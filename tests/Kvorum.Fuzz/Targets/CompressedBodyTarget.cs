using System.Buffers;
using Kvorum.Storage;

namespace Kvorum.Fuzz;

/// <summary>The compressed blocks of a snapshot from another node, behind valid checksums.</summary>
internal sealed class CompressedBodyTarget : FuzzTarget
{
    public override IEnumerable<byte[]> Seeds() =>
        new StateSnapshotTarget().Seeds().Append(new byte[CompressedBody.BlockBytes + 1]).Select(Compress);

    public override string Read(byte[] input)
    {
        using var source = new MemoryStream(input);
        using var body = new CompressedBody();
        Span<byte> buffer = stackalloc byte[4096];
        try
        {
            var length = 0L;
            while (body.Read(buffer, source.Read) is > 0 and var count)
            {
                length += count;
            }

            return length > input.Length ? "expanded" : "read";
        }
        catch (InvalidDataException refusal)
        {
            return refusal.Message;
        }
    }

    private static byte[] Compress(byte[] plain)
    {
        var output = new ArrayBufferWriter<byte>();
        using var body = new CompressedBody();
        body.Write(plain, bytes => output.Write(bytes));
        body.Flush(bytes => output.Write(bytes));
        return output.WrittenSpan.ToArray();
    }
}

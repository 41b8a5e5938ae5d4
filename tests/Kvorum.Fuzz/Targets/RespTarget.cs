using System.Buffers;
using System.Text;
using Kvorum.Protocol.Resp;

namespace Kvorum.Fuzz;

/// <summary>
/// What a Redis server answers, or a client of ours asks: the same values wherever the bytes are cut, and the same
/// again after they were written.
/// </summary>
internal sealed class RespTarget : FuzzTarget
{
    private static readonly RespLimits Limits = new() { LineBytesMax = 200, BulkBytesMax = 1_000, ItemsMax = 100 };

    public override IEnumerable<byte[]> Seeds()
    {
        yield return Encoding.UTF8.GetBytes("+OK\r\n-ERR no\r\n:42\r\n");
        yield return Encoding.UTF8.GetBytes("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$2\r\n\r\n\r\n");
        yield return Encoding.UTF8.GetBytes("*2\r\n*1\r\n$-1\r\n*-1\r\n*0\r\n");
    }

    public override string Read(byte[] input)
    {
        var (whole, outcome) = Take([input]);
        var cut = input.Length / 2;
        var (pieces, _) = Take([input[..cut], input[cut..]]);
        if (!whole.AsSpan().SequenceEqual(pieces))
        {
            throw new InvalidOperationException("Values are others when the bytes come in pieces.");
        }

        return Take([whole]).Written.AsSpan().SequenceEqual(whole)
            ? outcome
            : throw new InvalidOperationException("Values are others after they were written and read.");
    }

    private static (byte[] Written, string Outcome) Take(IEnumerable<byte[]> pieces)
    {
        var reader = new RespReader(Limits);
        var output = new ArrayBufferWriter<byte>();
        var kinds = "";
        try
        {
            foreach (var piece in pieces)
            {
                reader.Add(piece);
                while (reader.TryRead(out var value))
                {
                    RespWriter.Write(output, value);
                    kinds = value.IsNull ? $"null {value.Kind}" : value.Kind.ToString();
                }
            }
        }
        catch (RespException refusal)
        {
            return (output.WrittenSpan.ToArray(), refusal.Message);
        }

        return (output.WrittenSpan.ToArray(), $"{kinds}, {(reader.IsAtStart ? "whole" : "more to come")}");
    }
}

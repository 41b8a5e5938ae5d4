using System.Buffers;
using System.Buffers.Text;

namespace Kvorum.Protocol.Resp;

/// <summary>Writes values of RESP version 2. A request is an array of bulk strings, the command first.</summary>
public static class RespWriter
{
    private const int NumberBytesMax = 20;

    /// <exception cref="ArgumentException">
    /// A simple string or error has a line break, or the kind is <see cref="RespKind.None"/>.
    /// </exception>
    public static void Write(IBufferWriter<byte> output, in RespValue value)
    {
        var bytes = value.Bytes.Span;
        switch (value.Kind)
        {
            case RespKind.Simple or RespKind.Error when !bytes.ContainsAny((byte)'\r', (byte)'\n'):
                output.Write([(byte)value.Kind, .. bytes, .. "\r\n"u8]);
                break;
            case RespKind.Integer:
                WriteNumber(output, value.Kind, value.Integer);
                break;
            case RespKind.Bulk or RespKind.Array when value.IsNull:
                WriteNumber(output, value.Kind, -1);
                break;
            case RespKind.Bulk:
                WriteNumber(output, value.Kind, bytes.Length);
                output.Write(bytes);
                output.Write("\r\n"u8);
                break;
            case RespKind.Array:
                WriteNumber(output, value.Kind, value.Items.Count);
                foreach (var item in value.Items)
                {
                    Write(output, item);
                }

                break;
            default:
                throw new ArgumentException("RESP: expected a value, found none or a line break.", nameof(value));
        }
    }

    private static void WriteNumber(IBufferWriter<byte> output, RespKind kind, long number)
    {
        var line = output.GetSpan(NumberBytesMax + 3);
        line[0] = (byte)kind;
        Utf8Formatter.TryFormat(number, line[1..], out var digits);
        "\r\n"u8.CopyTo(line[(digits + 1)..]);
        output.Advance(digits + 3);
    }
}

using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Kvorum.Kv;

/// <summary>Encodes and decodes short strings as one length byte followed by valid UTF-8.</summary>
internal static class ShortText
{
    public const int BytesMax = byte.MaxValue;

    /// <returns>A message that says why the text cannot be encoded, without quoting the text; null if it can.</returns>
    public static string? Check(string what, string text) =>
        Utf8.FromUtf16(text, stackalloc byte[BytesMax], out _, out _, replaceInvalidSequences: false) switch
        {
            OperationStatus.Done => null,
            OperationStatus.DestinationTooSmall => $"{what}: expected at most {BytesMax} bytes, found {Size(text) - 1}",
            _ => $"{what}: expected Unicode text, found an unpaired surrogate",
        };

    public static int Size(string text) => 1 + Encoding.UTF8.GetByteCount(text);

    public static byte[] Encode(string text) => [(byte)(Size(text) - 1), .. Encoding.UTF8.GetBytes(text)];

    public static void Text(this ref ByteWriter output, string text)
    {
        Span<byte> bytes = stackalloc byte[BytesMax];
        var length = Encoding.UTF8.GetBytes(text, bytes);
        output.U8((byte)length);
        output.Bytes(bytes[..length]);
    }

    public static string Text(this ref ByteReader input) => Encoding.UTF8.GetString(input.TextBytes().Span);

    public static int OptionalSize(string? text) => 1 + (text is null ? 0 : Size(text));

    public static void OptionalText(this ref ByteWriter output, string? text)
    {
        output.Bool(text is not null);
        if (text is not null)
        {
            output.Text(text);
        }
    }

    public static string? OptionalText(this ref ByteReader input) => input.Bool() ? input.Text() : null;

    public static ReadOnlyMemory<byte> TextBytes(this ref ByteReader input)
    {
        var bytes = input.Memory(input.U8());
        if (!Utf8.IsValid(bytes.Span))
        {
            input.Fail();
        }

        return bytes;
    }
}

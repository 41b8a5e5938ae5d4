using System.Text;

namespace Kvorum.Raft;

/// <summary>Encodes strings as UTF-8 and decodes them strictly.</summary>
internal static class WireText
{
    private static readonly UTF8Encoding _strict =
        new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static int Bytes(string text) => Encoding.UTF8.GetByteCount(text);

    public static int Write(string text, Span<byte> output) => Encoding.UTF8.GetBytes(text, output);

    /// <returns>Null if the bytes are not valid UTF-8.</returns>
    public static string? Read(ReadOnlySpan<byte> input)
    {
        try
        {
            return _strict.GetString(input);
        }
        catch (ArgumentException)
        {
            return null;
        }
    }
}

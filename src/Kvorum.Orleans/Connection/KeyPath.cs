using System.Buffers;
using System.Net;
using System.Text;
using Kvorum.Client;

namespace Kvorum.Orleans;

/// <summary>
/// A key prefix that ends with a slash. Segments are percent-encoded where needed, so different ids never give the same
/// key, and text in any script stays readable.
/// </summary>
internal readonly struct KeyPath
{
    /// <summary>
    /// An encoding that throws on an unpaired surrogate. The default encoding would replace each with U+FFFD, so
    /// different ids could get the same key.
    /// </summary>
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>
    /// The bytes to escape: control characters, '/', and the '%' and '+' that <see cref="WebUtility"/> decodes.
    /// </summary>
    private static readonly SearchValues<byte> Reserved =
        SearchValues.Create([.. Enumerable.Range(0, ' ').Select(code => (byte)code), .. "/%+"u8]);

    private readonly byte[] _bytes;

    public KeyPath(string prefix) => _bytes = Utf8.GetBytes(prefix);

    private KeyPath(byte[] bytes) => _bytes = bytes;

    public Bytes Prefix => _bytes;

    public KeyRange Range => KeyRange.Prefix(_bytes);

    public KeyPath Append(string segment) => new([.. _bytes, .. Encode(Utf8.GetBytes(segment)), (byte)'/']);

    /// <summary>
    /// Appends a grain's type and key as two encoded segments. Both are raw bytes that may contain a slash.
    /// </summary>
    public KeyPath Append(GrainId grain) =>
        new([.. _bytes, .. Encode(grain.Type.AsSpan()), (byte)'/', .. Encode(grain.Key.AsSpan()), (byte)'/']);

    public Bytes Key(string segment) => (byte[])[.. _bytes, .. Encode(Utf8.GetBytes(segment))];

    /// <summary>The decoded segments of a key that follow this prefix.</summary>
    public List<byte[]> SegmentsOf(Bytes key)
    {
        var rest = key.Span[_bytes.Length..].ToArray();
        var segments = new List<byte[]>();
        for (int start = 0, end; start <= rest.Length; start = end + 1)
        {
            end = Array.IndexOf(rest, (byte)'/', start) is >= 0 and var slash ? slash : rest.Length;
            segments.Add(WebUtility.UrlDecodeToBytes(rest, start, end - start));
        }

        return segments;
    }

    private static ReadOnlySpan<byte> Encode(ReadOnlySpan<byte> segment)
    {
        if (!segment.ContainsAny(Reserved))
        {
            return segment;
        }

        var digits = "0123456789ABCDEF"u8;
        var encoded = new ArrayBufferWriter<byte>();
        foreach (var next in segment)
        {
            encoded.Write<byte>(Reserved.Contains(next) ? [(byte)'%', digits[next >> 4], digits[next & 15]] : [next]);
        }

        return encoded.WrittenSpan;
    }
}

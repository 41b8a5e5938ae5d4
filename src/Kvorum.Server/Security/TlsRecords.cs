using System.Buffers;

namespace Kvorum.Server;

/// <summary>
/// Finds where the complete TLS records in a connection's input end, so that only those are passed to
/// <see cref="System.Net.Security.SslStream"/>. That class holds a 32 KiB buffer while it has a partial record, so a
/// partial record is left in the socket's buffers, which the memory budget counts.
/// </summary>
internal sealed class TlsRecords
{
    // A record's header holds its type, the protocol version and the content's length (RFC 5246 §6.2).
    private const int HeaderBytes = 5;
    private const byte FirstType = 20, LastType = 23;
    private const int ContentBytesMax = (16 << 10) + 2048;

    private long _completeBytes;

    /// <summary>
    /// Returns how many leading bytes belong to complete records. Input that is not TLS counts in full.
    /// </summary>
    /// <param name="input">Everything that has been received and not yet taken.</param>
    public long CompleteBytesOf(in ReadOnlySequence<byte> input)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        for (var rest = input.Slice(_completeBytes); !rest.IsEmpty; rest = input.Slice(_completeBytes))
        {
            header.Clear();
            rest.Slice(0, Math.Min(rest.Length, HeaderBytes)).CopyTo(header);
            var contentBytes = (header[3] << 8) | header[4];
            var isRecord = header[0] is >= FirstType and <= LastType && contentBytes <= ContentBytesMax;
            if (isRecord && rest.Length < HeaderBytes + contentBytes)
            {
                break;
            }

            _completeBytes += isRecord ? HeaderBytes + contentBytes : rest.Length;
        }

        return _completeBytes;
    }

    public void Take(int bytes) => _completeBytes = Math.Max(0, _completeBytes - bytes);
}

using System.Buffers;

namespace Kvorum.Server.Security;

/// <summary>
/// Finds where the complete TLS records in a connection's input end, so that only complete records are passed to
/// <see cref="System.Net.Security.SslStream"/>. That class would hold a 32 KiB buffer for as long as it has a partial
/// record. A partial record is therefore left in the socket's buffers, where the node's memory budget accounts for it.
/// </summary>
internal sealed class TlsRecords
{
    // A record's header holds its type, the protocol version and the content's length (RFC 5246 §6.2).
    private const int HeaderBytes = 5;
    private const byte FirstType = 20, LastType = 23;
    private const int ContentBytesMax = (16 << 10) + 2048;

    private long _completeBytes;

    /// <summary>
    /// Returns how many bytes at the start of the input belong to complete TLS records. If the input is not valid TLS,
    /// all of it is counted as complete.
    /// </summary>
    /// <param name="input">All bytes that have been received and not yet consumed.</param>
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

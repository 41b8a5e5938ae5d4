using System.Buffers;

namespace Kvorum.Server;

/// <summary>
/// Finds where the complete TLS records of a connection's input end. <see cref="System.Net.Security.SslStream"/> keeps
/// 32 KiB while it has part of a record, so that part stays in the socket's buffers, which the budget counts.
/// </summary>
internal sealed class TlsRecords
{
    // RFC 5246 §6.2: the type, the version, and the length of what follows.
    private const int HeaderBytes = 5;
    private const byte FirstType = 20, LastType = 23;
    private const int ContentBytesMax = (16 << 10) + 2048;

    private long _completeBytes;

    /// <summary>The bytes at the start that belong to complete records; all of them, if the input is not TLS.</summary>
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

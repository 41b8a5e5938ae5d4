using System.Buffers;
using System.Buffers.Binary;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Copies already encoded messages into the HTTP response as gRPC frames. It fills each output buffer completely,
/// because every call to the response writer takes a lock.
/// </summary>
internal sealed class EncodedFrames(List<OutgoingMessage> messages)
{
    private readonly byte[] _header = new byte[GrpcFraming.HeaderBytes];

    /// <summary>The next part of the current message; -1 for the frame's header.</summary>
    private int _part = -1;

    private int _offset;

    /// <summary>
    /// Writes consecutive pre-encoded messages until about <c>ServerLimits.SliceBytes</c> are written. It may stop in
    /// the middle of a message; the next call continues there.
    /// </summary>
    /// <param name="index">The first message to write. It is advanced past each completely written message.</param>
    /// <returns>The bytes written.</returns>
    public int WriteSlice(IBufferWriter<byte> output, ref int index)
    {
        var written = 0;
        while (written < ServerLimits.SliceBytes && index < messages.Count && messages[index].Parts is not null)
        {
            var count = Fill(output.GetSpan(), ref index);
            output.Advance(count);
            written += count;
        }

        return written;
    }

    private int Fill(Span<byte> buffer, ref int index)
    {
        var free = buffer;
        for (; index < messages.Count && messages[index] is { Parts: { } parts } message; index++)
        {
            BinaryPrimitives.WriteInt32BigEndian(_header.AsSpan(1), message.Bytes);
            for (; _part < parts.Length; _part++)
            {
                var rest = _part < 0 ? _header.AsSpan(_offset) : parts[_part].Span[_offset..];
                if (!rest.TryCopyTo(free))
                {
                    rest[..free.Length].CopyTo(free);
                    _offset += free.Length;
                    return buffer.Length;
                }

                free = free[rest.Length..];
                _offset = 0;
            }

            _part = -1;
        }

        return buffer.Length - free.Length;
    }
}

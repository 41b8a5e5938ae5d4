using System.Buffers;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant R13: decoding a frame and encoding it again gives the same bytes. Only every eighth frame is
/// checked.
/// </summary>
internal sealed class FrameRoundTrip
{
    private const int Every = 8;

    private readonly ArrayBufferWriter<byte> _buffer = new();
    private int _frames;

    public string? Sent(int from, Message message, ReadOnlySpan<byte> frame)
    {
        var isSampled = _frames % Every == 0;
        _frames++;
        if (!isSampled)
        {
            return null;
        }

        _buffer.ResetWrittenCount();
        MessageCodec.Encode(message, _buffer);
        return _buffer.WrittenSpan.SequenceEqual(frame)
            ? null
            : $"Node {from} sent a {message.GetType().Name} that changes when decoded and re-encoded.";
    }
}

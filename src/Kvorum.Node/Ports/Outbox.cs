using System.Buffers;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Encodes messages and passes them to the transport. It reuses one buffer, so each sending thread needs its own
/// instance.
/// </summary>
/// <param name="withholds">
/// Returns true for a message that must be dropped instead of sent. Raft treats that as network loss.
/// </param>
internal sealed class Outbox(ITransport transport, Func<Message, bool>? withholds = null)
{
    private ArrayBufferWriter<byte> _frame = new(4 * 1024);

    public void Send(Message message)
    {
        if (withholds?.Invoke(message) == true)
        {
            return;
        }

        _frame.ResetWrittenCount();
        MessageCodec.Encode(message, _frame);
        Invariant.Holds(_frame.WrittenCount <= PeerGate.LargeFrameBytesMax, "A message fits a frame.");
        transport.Send(message.To.Value, _frame.WrittenSpan);
        _frame = _frame.Capacity > PeerGate.FrameBytesMax ? new(4 * 1024) : _frame;
    }

    public void Send(IReadOnlyList<Message> messages)
    {
        for (var i = 0; i < messages.Count; i++)
        {
            Send(messages[i]);
        }
    }
}

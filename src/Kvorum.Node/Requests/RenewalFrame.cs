using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// A frame that asks the leader to renew a lease, or carries the leader's result. It is not a Raft message, and is sent
/// only if the cluster version is at least <see cref="ClusterVersion.Unattended"/>.
/// </summary>
/// <param name="Command">The renewal command if this frame is a request; null if it is a response.</param>
internal readonly record struct RenewalFrame(ulong RequestId, LeaseRenew? Command, CommandResult Result = default)
{
    private const byte Marker = 0xFC;
    private const byte Request = 24;
    private const byte Response = 25;
    private const int HeaderBytes = 10;
    private const int ResponseBytes = HeaderBytes + 17;

    public static RenewalFrame? Decode(ReadOnlyMemory<byte> frame)
    {
        var bytes = frame.Span;
        if (bytes is not [Marker, var kind, ..] || bytes.Length < HeaderBytes)
        {
            return null;
        }

        var id = BinaryPrimitives.ReadUInt64LittleEndian(bytes[2..]);
        if (kind == Response && bytes.Length == ResponseBytes && Enum.IsDefined((CommandStatus)bytes[HeaderBytes]))
        {
            return new RenewalFrame(id, null, new CommandResult(
                (CommandStatus)bytes[HeaderBytes], BinaryPrimitives.ReadInt64LittleEndian(bytes[(HeaderBytes + 1)..]),
                BinaryPrimitives.ReadInt64LittleEndian(bytes[(HeaderBytes + 9)..])));
        }

        return kind == Request && CommandCodec.TryDecode(frame[HeaderBytes..], out var command)
            && command is LeaseRenew renewal
            ? new RenewalFrame(id, renewal)
            : null;
    }

    public byte[] Encode()
    {
        var bytes = new byte[Command is null ? ResponseBytes : HeaderBytes + CommandCodec.Size(Command)];
        bytes[0] = Marker;
        bytes[1] = Command is null ? Response : Request;
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(2), RequestId);
        if (Command is not null)
        {
            CommandCodec.Encode(Command, bytes.AsSpan(HeaderBytes));
            return bytes;
        }

        bytes[HeaderBytes] = (byte)Result.Status;
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(HeaderBytes + 1), Result.Revision);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(HeaderBytes + 9), Result.Count);
        return bytes;
    }
}

using System.Buffers;
using Kvorum.Node;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// Splits a peer's byte stream into frames and passes them to the node. One per connection; not thread-safe.
/// </summary>
internal sealed class FrameReader(ulong peer, PeerGate gate)
{
    /// <summary>
    /// How many bytes of the current, partly received frame have already been reported to the node as progress.
    /// </summary>
    private long _reportedBytes;

    /// <summary>Delivers all complete frames in <paramref name="input"/>, and advances it past them.</summary>
    /// <returns>Null on success; otherwise the reason to close the connection.</returns>
    public string? Deliver(ref ReadOnlySequence<byte> input)
    {
        Span<byte> header = stackalloc byte[PeerWire.FrameHeaderBytes];
        while (input.Length >= PeerWire.FrameHeaderBytes)
        {
            input.Slice(0, PeerWire.FrameHeaderBytes).CopyTo(header);
            if (!PeerWire.TryReadFrameHeader(header, out var length, out var checksum))
            {
                return $"a frame of {length} bytes where 1 to {PeerLimits.FrameBytesMax} were expected";
            }

            if (input.Length < PeerWire.FrameHeaderBytes + length)
            {
                ReportProgress(input.Length);
                return null;
            }

            _reportedBytes = 0;

            // Copy each frame into its own array. A cached log entry refers to its frame's memory, so it would keep an
            // entire shared buffer alive.
            Memory<byte> frame = LargeArray.Allocate(length);
            input.Slice(PeerWire.FrameHeaderBytes, length).CopyTo(frame.Span);
            if (PeerWire.FrameChecksum(frame.Span) != checksum)
            {
                return $"a damaged frame of {length} bytes: its checksum does not match";
            }

            if (!gate.Receive(peer, frame))
            {
                return $"a frame of {length} bytes that is not a valid message";
            }

            input = input.Slice(PeerWire.FrameHeaderBytes + length);
        }

        return null;
    }

    private void ReportProgress(long receivedBytes)
    {
        if (receivedBytes - _reportedBytes >= PeerGate.ProgressBytes)
        {
            _reportedBytes = receivedBytes - (receivedBytes % PeerGate.ProgressBytes);
            gate.Progress(peer);
        }
    }
}

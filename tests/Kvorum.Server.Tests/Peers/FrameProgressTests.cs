using System.Buffers;
using Kvorum.Node;
using Kvorum.Server.Peers;

namespace Kvorum.Server.Tests.Peers;

/// <summary>What the node learns of a frame before it is complete.</summary>
public sealed class FrameProgressTests
{
    [Theory]
    [InlineData(PeerGate.ProgressBytes - PeerWire.FrameHeaderBytes, 1, false, 0)]
    [InlineData(100_000, 1_000, false, 6)]
    [InlineData(100_000, PeerGate.ProgressBytes, false, 6)]
    [InlineData(100_000, 200_000, false, 0)]
    [InlineData(100_000, 1_000, true, 0)]
    public void Each_part_is_reported_once_unless_the_lab_cuts_the_link(int bytes, int step, bool isCut, int expected)
    {
        var (reports, frame) = (0, RawPeer.Frame(new byte[bytes]));
        var gate = new PeerGate(_ => default, _ => null, (_, _) => { }, (_, _) => true, _ => reports++);
        var reader = new FrameReader(2, gate.Losing(_ => isCut));
        for (var frames = 1; frames <= 2; frames++)
        {
            for (var received = 0; received < frame.Length;)
            {
                received = Math.Min(frame.Length, received + step);
                var input = new ReadOnlySequence<byte>(frame, 0, received);
                Assert.Null(reader.Deliver(ref input));
            }

            Assert.Equal(frames * expected, reports);
        }
    }
}

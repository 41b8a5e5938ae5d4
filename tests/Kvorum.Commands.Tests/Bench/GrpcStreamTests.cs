using Kvorum.Harness.Bench.Http2;

namespace Kvorum.Commands.Tests.Bench;

/// <summary>Messages of a call, however the network cuts them.</summary>
public sealed class GrpcStreamTests
{
    private static readonly byte[] TwoMessages = [0, 0, 0, 0, 3, 1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 9];

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    [InlineData(7)]
    [InlineData(100)]
    public void Messages_come_out_whole_however_they_were_cut(int pieceBytes)
    {
        var stream = new GrpcStream();
        stream.Begin(1, sendWindow: 0);
        var found = new List<byte[]>();
        foreach (var piece in TwoMessages.Chunk(pieceBytes))
        {
            ReadOnlySpan<byte> received = piece;
            while (stream.TryTakeMessage(ref received, out var message))
            {
                found.Add(message.ToArray());
            }
        }

        Assert.Equal([[1, 2, 3], [], [9]], found);
        Assert.Equal(3, stream.Messages);
    }
}

using System.IO.Pipelines;

namespace Kvorum.Server.Tests.Security;

public sealed class TransportStreamTests
{
    private const int SegmentBytes = 4096;

    [Theory]
    [InlineData(1)]
    [InlineData(100)]
    [InlineData(SegmentBytes)]
    public async Task Reads_that_cross_segments_return_every_byte(int firstRead)
    {
        var cancel = TestContext.Current.CancellationToken;
        var pipe = new Pipe(new PipeOptions(minimumSegmentSize: SegmentBytes));
        using var turns = new SemaphoreSlim(1);
        await using var stream = new TransportStream(new Duplex(pipe.Reader, pipe.Writer), turns);
        stream.EndHandshake();
        var sent = new byte[firstRead + SegmentBytes];
        new Random(firstRead).NextBytes(sent);
        await pipe.Writer.WriteAsync(sent, cancel);

        var received = new byte[sent.Length];
        await stream.ReadExactlyAsync(received.AsMemory(0, firstRead), cancel);
        var rest = stream.ReadAsync(received.AsMemory(firstRead), cancel);
        await pipe.Writer.CompleteAsync();

        Assert.Equal(SegmentBytes, await rest);
        Assert.Equal(sent, received);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}

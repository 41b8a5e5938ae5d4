using System.IO.Pipelines;
using Kvorum.Server.Security;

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

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(16_004)]
    public async Task Part_of_a_record_stays_in_the_transport(int arrived)
    {
        var cancel = TestContext.Current.CancellationToken;
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: SegmentBytes, resumeWriterThreshold: 1));
        await using var stream = new TransportStream(new Duplex(pipe.Reader, pipe.Writer), null) { Records = new() };
        byte[] first = [23, 3, 3, 0, 2, 7, 7], second = [23, 3, 3, 0x3E, 0x80, .. new byte[16_000]];
        var received = new byte[32 << 10];

        var writing = pipe.Writer.WriteAsync((byte[])[.. first, .. second[..arrived]], cancel).AsTask();
        Assert.Equal(3, await stream.ReadAsync(received.AsMemory(0, 3), cancel));
        Assert.Equal(4, await stream.ReadAsync(received, cancel));
        var waiting = stream.ReadAsync(Memory<byte>.Empty, cancel).AsTask();
        await writing;
        Assert.False(waiting.IsCompleted);

        writing = pipe.Writer.WriteAsync(second.AsMemory(arrived), cancel).AsTask();
        Assert.Equal(0, await waiting);
        Assert.Equal(second, received[..await stream.ReadAsync(received, cancel)]);
        await writing;
    }

    [Theory]
    [InlineData("G", false)]
    [InlineData("GET / HTTP/1.1\r\n", false)]
    [InlineData("\x16\x03\x03\x7f\x7f", false)]
    [InlineData("\x16\x03\x03\x01\x01", true)]
    public async Task Input_that_cannot_become_a_record_is_not_held_back(string text, bool ends)
    {
        var cancel = TestContext.Current.CancellationToken;
        var pipe = new Pipe();
        await using var stream = new TransportStream(new Duplex(pipe.Reader, pipe.Writer), null) { Records = new() };

        await pipe.Writer.WriteAsync(System.Text.Encoding.ASCII.GetBytes(text), cancel);
        await (ends ? pipe.Writer.CompleteAsync() : default);

        Assert.Equal(text.Length, await stream.ReadAsync(new byte[100], cancel).AsTask().WaitAsync(Wait.Usual, cancel));
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}

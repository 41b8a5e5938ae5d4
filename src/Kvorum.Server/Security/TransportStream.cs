using System.Buffers;
using System.IO.Pipelines;

namespace Kvorum.Server;

/// <summary>The bytes of a connection as a stream, for TLS or a client in this process to work on.</summary>
/// <param name="turns">
/// Who may compute. Until <see cref="EndHandshake"/> each reading waits for a turn before it hands over what came, and
/// gives it back at the next one: so a turn is held while a handshake computes, never while it waits for the network.
/// Null if there is no handshake.
/// </param>
internal class TransportStream(IDuplexPipe transport, SemaphoreSlim? turns) : Stream
{
    private bool _isShakingHands = true;
    private bool _hasTurn;

    /// <summary>If set, a read waits for a complete record.</summary>
    public TlsRecords? Records { get; init; }

    /// <summary>Something was received: there is somebody to speak of.</summary>
    public bool HasHeard { get; private set; }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>From now on nothing waits for turns. Called however the handshake ended.</summary>
    public void EndHandshake()
    {
        _isShakingHands = false;
        GiveTurnBack();
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        GiveTurnBack();
        while (true)
        {
            var read = await transport.Input.ReadAsync(cancellationToken).ConfigureAwait(false);
            var received = read.Buffer;
            var ready = Records is null || read.IsCompleted ? received.Length : Records.CompleteBytesOf(received);
            var count = (int)Math.Min(ready, buffer.Length); // An empty buffer asks only whether something came.
            HasHeard |= !received.IsEmpty;
            received.Slice(0, count).CopyTo(buffer.Span);
            Records?.Take(count);
            var taken = received.GetPosition(count);
            transport.Input.AdvanceTo(taken, ready == 0 ? received.End : taken);
            if (read.IsCanceled)
            {
                throw new OperationCanceledException("The read was cancelled.");
            }

            if (ready == 0 && !read.IsCompleted)
            {
                continue;
            }

            if (_isShakingHands && turns is not null)
            {
                // What follows computes for a millisecond: never on the thread that brought the bytes, which serves
                // other connections.
                await turns.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
                _hasTurn = true;
            }

            return count;
        }
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        await transport.Output.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);

    public override async Task FlushAsync(CancellationToken cancellationToken) =>
        await transport.Output.FlushAsync(cancellationToken).ConfigureAwait(false);

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Flush()
    {
        // Every write is flushed by itself.
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    private void GiveTurnBack()
    {
        if (_hasTurn)
        {
            _hasTurn = false;
            turns?.Release();
        }
    }
}

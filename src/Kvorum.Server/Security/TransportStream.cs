using System.Buffers;
using System.IO.Pipelines;

namespace Kvorum.Server.Security;

/// <summary>Adapts a connection's pipe to a stream, for TLS or an in-process client.</summary>
/// <param name="turns">
/// A semaphore that limits how many TLS handshakes use the CPU at once; null if there is no handshake. Until
/// <see cref="EndHandshake"/> is called, each read acquires the semaphore before it returns data, and the next read
/// releases it. The semaphore is therefore not held while the stream waits for input.
/// </param>
internal class TransportStream(IDuplexPipe transport, SemaphoreSlim? turns) : Stream
{
    private bool _isInHandshake = true;
    private bool _hasTurn;
    private long _examinedBytes;

    /// <summary>If set, reads return only the bytes of complete TLS records, and wait until there is one.</summary>
    public TlsRecords? Records { get; init; }

    /// <summary>Whether any data has been received.</summary>
    public bool HasReceived { get; private set; }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>
    /// Releases the handshake semaphore, and stops acquiring it for later reads. Called when the TLS handshake ends,
    /// whether or not it succeeded.
    /// </summary>
    public void EndHandshake()
    {
        _isInHandshake = false;
        ReleaseTurn();
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        ReleaseTurn();
        while (true)
        {
            var read = await transport.Input.ReadAsync(cancellationToken).ConfigureAwait(false);
            var received = read.Buffer;
            var ready = Records is null || read.IsCompleted ? received.Length : Records.CompleteBytesOf(received);
            var count = (int)Math.Min(ready, buffer.Length); // A zero-byte read only waits for data.
            HasReceived |= !received.IsEmpty;
            received.Slice(0, count).CopyTo(buffer.Span);
            Records?.Take(count);

            // Never move the pipe's "examined" position backwards. Otherwise the pipe could exceed its size limit
            // without pausing reads from the socket.
            _examinedBytes = (ready == 0 ? received.Length : Math.Max(count, _examinedBytes)) - count;
            transport.Input.AdvanceTo(received.GetPosition(count), received.GetPosition(count + _examinedBytes));
            if (read.IsCanceled)
            {
                throw new OperationCanceledException("The read was cancelled.");
            }

            if (ready == 0 && !read.IsCompleted)
            {
                continue;
            }

            if (_isInHandshake && turns is not null)
            {
                // Yield to the thread pool, because a handshake step takes about a millisecond of CPU, and the I/O
                // thread serves other connections.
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
        // Every write is already flushed.
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    private void ReleaseTurn()
    {
        if (_hasTurn)
        {
            _hasTurn = false;
            turns?.Release();
        }
    }
}

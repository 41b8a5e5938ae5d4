using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Peers;

/// <summary>
/// Wraps an accepted connection in a <c>Stream</c> that allows one write at a time. Disposing the stream aborts the
/// connection.
/// </summary>
internal sealed class AcceptedStream(ConnectionContext connection) : Stream
{
#pragma warning disable CA2213 // Neither field holds an unmanaged resource, and a write may outlast disposal.
    private readonly Stream _input = connection.Transport.Input.AsStream(leaveOpen: true);
    private readonly SemaphoreSlim _turn = new(1);
#pragma warning restore CA2213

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
    /// Waits for any write in progress to finish, and prevents further writes. After that, Kestrel can safely release
    /// the connection's pipes.
    /// </summary>
    public Task EndWritesAsync() => _turn.WaitAsync(CancellationToken.None);

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _input.ReadAsync(buffer, cancellationToken);

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(!await _turn.WaitAsync(0, cancellationToken).ConfigureAwait(false), this);
        try
        {
            await connection.Transport.Output.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Flush()
    {
        // Nothing to do: WriteAsync already flushes.
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        connection.Abort();
        base.Dispose(disposing);
    }
}

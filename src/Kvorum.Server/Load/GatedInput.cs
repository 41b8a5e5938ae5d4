using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Load;

/// <summary>
/// Wraps a connection's transport, so that each read waits for permission from the <see cref="ReadGate"/>.
/// </summary>
/// <remarks>
/// The <c>ReadGate</c> lets connections read one after another. When a connection's turn comes, it may read all input
/// that has arrived, including the bytes still in the kernel's buffer. Otherwise every connection would hold a partial
/// frame or TLS record in memory while it waits for its next turn. Reporting the end of the input also waits for a
/// turn, because closing a connection allocates exceptions for all its streams before it frees any memory.
/// </remarks>
/// <param name="evicted">
/// Completes when the node closes the connection to free its memory. This cancels any wait for a turn.
/// </param>
internal sealed class GatedInput(IDuplexPipe transport, Socket socket, ReadGate gate, Task evicted)
    : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;

    /// <summary>The buffer that the current read returned; null if that read bypassed the <c>ReadGate</c>.</summary>
    private ReadOnlySequence<byte>? _buffer;

    /// <summary>
    /// The number of bytes that the <c>ReadGate</c> has admitted but the reader has not consumed yet.
    /// </summary>
    private long _admittedBytes;

    public PipeReader Input => this;

    public PipeWriter Output => transport.Output;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        gate.IsActive ? ReadInTurnAsync(cancellationToken) : _input.ReadAsync(cancellationToken);

    /// <summary>
    /// Reads without waiting for the <c>ReadGate</c>. Kestrel calls this method only for the body of a request that has
    /// already reached the node.
    /// </summary>
    public override bool TryRead(out ReadResult result) => _input.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _admittedBytes = _buffer is { } buffer ? _admittedBytes - buffer.Slice(0, consumed).Length : 0;
        _buffer = null;
        _input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadInTurnAsync(CancellationToken cancel)
    {
        ReadResult read;
        try
        {
            read = await _input.ReadAsync(cancel).ConfigureAwait(false);
        }
        catch (IOException)
        {
            await WaitForTurnAsync(0).ConfigureAwait(false);
            throw;
        }

        var bytes = read.Buffer.Length;
        if (_admittedBytes <= 0 && bytes > 0)
        {
            _admittedBytes = bytes < BlockPools.BlockBytes ? bytes : bytes + KernelBytes();
            await WaitForTurnAsync(_admittedBytes).ConfigureAwait(false);
        }
        else if (read.IsCompleted)
        {
            await WaitForTurnAsync(0).ConfigureAwait(false);
        }

        if (evicted.IsCompleted)
        {
            // Drop the input of an evicted connection. Kestrel would allocate to process it just when memory is
            // scarcest.
            _input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            throw new ConnectionAbortedException();
        }

        _buffer = read.Buffer;
        return read;
    }

    private Task WaitForTurnAsync(long bytes)
    {
        var turn = gate.EnterAsync(bytes);
        return turn.IsCompleted ? turn : Task.WhenAny(turn, evicted);
    }

    private int KernelBytes()
    {
        try
        {
            return socket.Available;
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            return 0; // The next read reports that the connection has ended.
        }
    }
}

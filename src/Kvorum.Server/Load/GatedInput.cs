using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server;

/// <summary>A connection's transport, whose input passes through the <see cref="ReadGate"/>.</summary>
/// <remarks>
/// The gate admits connections in turns. One turn covers all input that has arrived, including the bytes still in the
/// kernel; otherwise every connection would hold part of a frame or a TLS record while it waits for its next turn. The
/// end of the input also waits for a turn, because closing a connection allocates exceptions for all its streams before
/// it frees anything.
/// </remarks>
/// <param name="evicted">
/// Completes when the node closes the connection to free its memory, which cancels any wait at the gate.
/// </param>
internal sealed class GatedInput(IDuplexPipe transport, Socket socket, ReadGate gate, Task evicted)
    : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;

    /// <summary>The buffer of the current read, if that read is gated.</summary>
    private ReadOnlySequence<byte>? _buffer;

    /// <summary>The bytes that have passed the gate and are not consumed yet.</summary>
    private long _admittedBytes;

    public PipeReader Input => this;

    public PipeWriter Output => transport.Output;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        gate.IsActive ? ReadInTurnAsync(cancellationToken) : _input.ReadAsync(cancellationToken);

    /// <summary>
    /// Bypasses the gate, because Kestrel calls this only for the body of a request that the node has already seen.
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

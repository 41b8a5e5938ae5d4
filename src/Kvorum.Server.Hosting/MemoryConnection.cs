using System.IO.Pipelines;
using Kvorum.Server.Security;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Hosting;

/// <summary>The server's end of a connection made of two pipes.</summary>
internal sealed class MemoryConnection : DefaultConnectionContext
{
    /// <summary>
    /// Applies back-pressure: a writer waits at 256 KiB of unread data, as it would on a full socket buffer.
    /// </summary>
    private static readonly PipeOptions Buffers = new(
        pauseWriterThreshold: 256 * 1024, resumeWriterThreshold: 128 * 1024, useSynchronizationContext: false);

    private readonly Pipe _requests = new(Buffers);
    private readonly Pipe _responses = new(Buffers);

    public MemoryConnection()
    {
        Transport = new Ends(_requests.Reader, _responses.Writer);
        ClientStream = new ClientEnd(new Ends(_responses.Reader, _requests.Writer));
    }

    public Stream ClientStream { get; }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        _requests.Reader.CancelPendingRead();
        _responses.Writer.CancelPendingFlush();
        base.Abort(abortReason);
    }

#pragma warning disable CA2215 // The base class would dispose the token source that a queued Abort is about to cancel.
    public override async ValueTask DisposeAsync()
#pragma warning restore CA2215
    {
        await _requests.Reader.CompleteAsync().ConfigureAwait(false);
        await _responses.Writer.CompleteAsync().ConfigureAwait(false);
    }

    private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class ClientEnd(Ends ends) : TransportStream(ends, turns: null)
    {
        protected override void Dispose(bool disposing)
        {
            ends.Output.Complete();
            ends.Input.CancelPendingRead();
            ends.Input.Complete();
            base.Dispose(disposing);
        }
    }
}

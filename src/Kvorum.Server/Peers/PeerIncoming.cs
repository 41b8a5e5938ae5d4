using System.IO.Pipelines;
using Kvorum.Node;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Peers;

/// <summary>An established connection on which this node receives one peer's frames.</summary>
internal sealed class PeerIncoming(
    PipeReader input, Action close, ServerMember peer, PeerGate gate, PeerTraffic traffic, ILogger logger)
{
    private readonly TaskCompletionSource _finished = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when no frame of this connection will be delivered any more.</summary>
    public Task Finished => _finished.Task;

    public void Abort()
    {
        input.CancelPendingRead();
        close();
    }

    public void Finish() => _finished.TrySetResult();

    /// <summary>Delivers frames until the connection ends, is aborted, or carries an invalid frame.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var reader = new FrameReader(peer.Node, gate);
        try
        {
            while (!stop.IsCancellationRequested)
            {
                var result = await input.ReadAsync(stop).ConfigureAwait(false);
                if (result.IsCanceled)
                {
                    return;
                }

                var buffer = result.Buffer;
                if (reader.Deliver(ref buffer) is { } reason)
                {
                    logger.BadFrame(peer.Name, reason);
                    close();
                    return;
                }

                traffic.CountReceived(result.Buffer.Length - buffer.Length);
                input.AdvanceTo(buffer.Start, buffer.End);
                if (result.IsCompleted)
                {
                    return;
                }
            }
        }
        catch (Exception error) when (error is IOException or OperationCanceledException or ObjectDisposedException)
        {
            // The peer reset the connection, a newer connection replaced it, or this node is stopping.
        }
    }
}

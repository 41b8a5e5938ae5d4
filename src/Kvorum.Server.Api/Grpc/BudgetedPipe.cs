using System.IO.Pipelines;
using Google.Protobuf;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// A message pipe whose outgoing messages are charged to the memory budget until the client has read them.
/// </summary>
/// <param name="copies">The memory that a message needs while it is sent, as a multiple of its size.</param>
internal abstract class BudgetedPipe(GrpcCall call, int copies) : MessagePipe
{
    private List<OutgoingMessage>? _messages;
    private long _bytes;

    public MethodCounters? Counters { get; init; }

    protected GrpcCall Call { get; } = call;

    public override void Add(IMessage message) => Enqueue(new OutgoingMessage(message, null, message.CalculateSize()));

    public override async ValueTask FlushAsync(CancellationToken cancel)
    {
        if (_messages is not { } messages)
        {
            return;
        }

        Call.Memory.RequireResponse(_bytes * copies);
        Counters?.CountSent(_bytes, messages.Count);
        _messages = null;
        _bytes = 0;
        using var deadline = Call.Memory.BeginSending();
        await SendAsync(messages, deadline, cancel).ConfigureAwait(false);
        Call.Memory.ReleaseResponse();
    }

    protected void Enqueue(OutgoingMessage message)
    {
        (_messages ??= []).Add(message);
        _bytes += message.Bytes;
    }

    /// <summary>Encodes and sends messages; waits while the client does not read.</summary>
    protected abstract ValueTask SendAsync(
        List<OutgoingMessage> messages, TransferDeadline? deadline, CancellationToken cancel);

    protected static void RequireReader(FlushResult flushed)
    {
        if (flushed.IsCompleted)
        {
            throw new OperationCanceledException("The client stopped reading.");
        }
    }
}

using System.Net;

namespace Kvorum.Client;

/// <summary>A request body that reports its progress.</summary>
/// <param name="onSending">Receives the number of bytes written so far.</param>
internal sealed class LargeBody(byte[] body, Action<int> onSending) : HttpContent
{
    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override async Task SerializeToStreamAsync(
        Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        for (var sent = 0; sent < body.Length;)
        {
            var part = body.AsMemory(sent, Math.Min(CallClock.PartBytes, body.Length - sent));
            await stream.WriteAsync(part, cancellationToken).ConfigureAwait(false);
            sent += part.Length;
            onSending(sent);
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = body.Length;
        return true;
    }
}

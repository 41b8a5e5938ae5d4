using System.Runtime.CompilerServices;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>
/// Makes one attempt at a <c>RangeStream</c> call, and ends silently on any failure, including a server without the
/// method. The caller then continues with a paged read, which handles retries, logins and errors.
/// </summary>
internal static class RangeStream
{
    /// <param name="limit">The timeout for each message, or for each part of a large one.</param>
    /// <param name="onData">Called for each part of a large message.</param>
    /// <returns>The chunks. The range is complete if the last one has a header.</returns>
    public static async IAsyncEnumerable<RangeResponse> ReadAsync(
        RetryingInvoker invoker, RangeRequest request, TimeSpan limit, Action? onData,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        AttemptTimeout? timeout = null;

        // The endpoints are already known, because the caller has read a page before.
        var endpoints = invoker.Pool.Known;
        var endpoint = endpoints[invoker.Pool.Preferred % endpoints.Length];
        var current = invoker.Login.CurrentFor(endpoint);
        var token = current is Login.Placeholder ? invoker.Login.Basic : current;
        using var body = new ByteArrayContent(MessageBody.Frame(request));
        using var response = await TryAsync(async end =>
            await endpoint.OpenAsync(EtcdMethods.RangeStream.Path, body, token, end).ConfigureAwait(false))
            .ConfigureAwait(false);
        if (response is null)
        {
            yield break;
        }

        var stream = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        var reader = new MessageReader<RangeStreamResponse>(
            response, stream, EtcdMethods.RangeStream.Parser, () => timeout?.OnReceiving());
        while (await TryAsync(reader.ReadAsync).ConfigureAwait(false) is { RangeResponse: { } chunk })
        {
            yield return chunk;
        }

        async ValueTask<T?> TryAsync<T>(Func<CancellationToken, ValueTask<T?>> step)
            where T : class
        {
            var clock = new CallClock(invoker.Time, limit, isDeadline: false, onData);
            using var own = timeout = new AttemptTimeout(limit, clock, endpoint, invoker.Time);
            using var end = CancellationTokenSource.CreateLinkedTokenSource(
                own.Token, cancellationToken, invoker.Closing);
            try
            {
                return await step(end.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or HttpRequestException or GrpcException
                or OperationCanceledException or ObjectDisposedException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                return null;
            }
        }
    }
}

using System.Buffers;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Http;

/// <summary>Reads a request's body up to the limit.</summary>
internal static class RequestBody
{
    /// <param name="copies">
    /// The memory to reserve, as a multiple of the body's size. The default suits JSON and forms.
    /// </param>
    /// <param name="limit">The maximum size in bytes; by default the request size limit.</param>
    /// <exception cref="Kvorum.Node.OverloadedException">The memory budget is exhausted.</exception>
    /// <exception cref="ProblemException">The body exceeds the limit.</exception>
    public static async ValueTask<ReadOnlyMemory<byte>> ReadAsync(
        HttpContext http, int copies = MemoryCosts.EscapedCopies, int? limit = null)
    {
        var bytesMax = limit ?? ClientRequest.Of(http).Limits.RequestBytes;
        var request = http.Request;
        var announced = request.ContentLength;
        if (announced == 0)
        {
            return default;
        }

        if (announced is null or > Kv.KvLimits.ValueBytesMax)
        {
            LiftHostLimit(http);
        }

        if (announced > bytesMax)
        {
            throw TooLarge(bytesMax);
        }

        var memory = RequestMemory.Of(http);
        await memory.ReserveBodyAsync(announced ?? 0, copies).ConfigureAwait(false);
        var body = LargeArray.Allocate((int)(announced ?? 0));
        var length = 0;
        TransferDeadline? deadline = null;
        try
        {
            while (true)
            {
                deadline ??= memory.BeginReceiving();
                var read = await request.BodyReader.ReadAsync(http.RequestAborted).ConfigureAwait(false);
                try
                {
                    deadline?.Extend(read.Buffer.Length);
                    body = await FitAsync(body, length + read.Buffer.Length, bytesMax, memory, copies)
                        .ConfigureAwait(false);
                    read.Buffer.CopyTo(body.AsSpan(length));
                    length += (int)read.Buffer.Length;
                }
                finally
                {
                    request.BodyReader.AdvanceTo(read.Buffer.End);
                }

                if (read.IsCompleted || length == announced)
                {
                    memory.ShrinkBody(length * copies);
                    return body.AsMemory(0, length);
                }
            }
        }
        finally
        {
            deadline?.Dispose();
        }
    }

    /// <summary>
    /// Reads and discards the rest of a rejected body, within limits. A client that is still sending when the
    /// connection closes would see a broken pipe instead of the response.
    /// </summary>
    public static async Task DiscardAsync(HttpContext http)
    {
        var isWaitingForContinue = http.Request.Headers.Expect.Count > 0;
        if (isWaitingForContinue || http.Request.ContentLength > RestLimits.DiscardBytesMax
            || !HttpProtocol.IsHttp11(http.Request.Protocol))
        {
            return;
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        limit.CancelAfter(RestLimits.DiscardTimeMax);
        try
        {
            var discarded = 0L;
            while (discarded <= RestLimits.DiscardBytesMax)
            {
                var read = await http.Request.BodyReader.ReadAsync(limit.Token).ConfigureAwait(false);
                discarded += read.Buffer.Length;
                http.Request.BodyReader.AdvanceTo(read.Buffer.End);
                if (read.IsCompleted)
                {
                    return;
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // Stop discarding: the client has disconnected, or has already had enough time to read the response.
        }
    }

    public static ProblemException TooLarge(int bytesMax) =>
        new(Problem.TooLarge, $"Body: expected at most {bytesMax} bytes, found more.");

    /// <summary>
    /// Disables Kestrel's body size limit, which would otherwise trigger before our own limit and its clearer error.
    /// </summary>
    public static void LiftHostLimit(HttpContext http)
    {
        if (http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = null;
        }
    }

    private static async ValueTask<byte[]> FitAsync(
        byte[] body, long length, int bytesMax, RequestMemory memory, int copies)
    {
        if (length > bytesMax)
        {
            throw TooLarge(bytesMax);
        }

        if (length > body.Length)
        {
            await memory.ReserveOpenBodyAsync(length, bytesMax, copies).ConfigureAwait(false);
            Array.Resize(ref body, (int)Math.Clamp(2L * body.Length, length, bytesMax));
        }

        return body;
    }
}

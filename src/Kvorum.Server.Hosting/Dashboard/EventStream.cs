using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Sends server-sent events to one client until it disconnects, its credentials are revoked or the server stops.
/// </summary>
internal static class EventStream
{
    public const string ContentType = "text/event-stream";

    /// <param name="take">Returns the new events. It is called only after the previous ones have been sent.</param>
    public static async Task SendAsync(
        HttpContext http, ServerContext context, Func<IReadOnlyList<byte[]>> take)
    {
        RequestMemory.Of(http).Keep(DashboardLimits.ReaderBytes);

        // Disable the minimum data rate, because a stream may be nearly idle for hours. Slow readers are detected by
        // their backlog.
        if (http.Features.Get<IHttpMinResponseDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = null;
        }

        var response = http.Response;
        response.ContentType = ContentType;
        response.Headers.CacheControl = "no-store";
        response.Headers["X-Accel-Buffering"] = "no"; // Stop proxies from buffering the events.
        if (HttpMethods.IsHead(http.Request.Method))
        {
            return;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(
            http.RequestAborted, context.Lifetime.Draining, ClientRequest.Of(http).Caller.Revoked);
        using var timer = new PeriodicTimer(DashboardLimits.FlushInterval, context.Time);
        var quiet = DashboardLimits.QuietMax; // Start with a keep-alive, which flushes the response headers.
        try
        {
            do
            {
                var events = take();
                quiet = events.Count > 0 ? TimeSpan.Zero : quiet + DashboardLimits.FlushInterval;
                if (quiet > DashboardLimits.QuietMax)
                {
                    events = [EventText.KeepAlive];
                    quiet = TimeSpan.Zero;
                }

                await WriteAsync(http, events, context, end.Token).ConfigureAwait(false);
            }
            while (await timer.WaitForNextTickAsync(end.Token).ConfigureAwait(false));
        }
        catch (OperationCanceledException)
        {
            // The client disconnected or lost access, or the server is stopping.
        }
    }

    private static async Task WriteAsync(
        HttpContext http, IReadOnlyList<byte[]> events, ServerContext context, CancellationToken cancel)
    {
        foreach (var text in events)
        {
            var readable = KeyRedaction.Apply(text, ClientRequest.Of(http).Caller, context);

            // Write the batch in a single call, so that no event is split across HTTP chunks.
            var flush = http.Response.BodyWriter.WriteAsync(readable, cancel);
            if (!flush.IsCompletedSuccessfully)
            {
                await WaitForReaderAsync(http, flush.AsTask(), context.Time, cancel).ConfigureAwait(false);
            }
        }
    }

    private static async Task WaitForReaderAsync(
        HttpContext http, Task flush, TimeProvider time, CancellationToken cancel)
    {
        try
        {
            await flush.WaitAsync(DashboardLimits.StallMax, time, cancel).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            http.Abort();
            throw new OperationCanceledException("The client stopped reading.");
        }
    }
}

using System.Diagnostics;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>
/// Creates one span per call, covering all its attempts, following OpenTelemetry's database conventions. Spans contain
/// no keys, values or credentials.
/// </summary>
internal static class CallSpans
{
    private static readonly ActivitySource Source = new("Kvorum.Client");

    public static Activity? Start(string method) => Source.HasListeners() && !BackgroundCalls.IsUntraced
        ? Source.StartActivity(
            method, ActivityKind.Client, default(ActivityContext),
            [new("db.system.name", "kvorum"), new("db.operation.name", method)])
        : null;

    /// <summary>Starts the span of a worker's job, which is the parent of the job's calls.</summary>
    public static Activity? StartJob(string queue, long attempt) => Source.StartActivity(
        $"process {queue}", ActivityKind.Consumer, default(ActivityContext),
        [
            new("messaging.system", "kvorum"), new("messaging.destination.name", queue),
            new("messaging.operation.name", "process"), new("messaging.operation.type", "process"),
            new("kvorum.queue.attempt", attempt),
        ]);

    /// <summary>Records an attempt's endpoint, replacing that of any earlier attempt.</summary>
    public static void SetServer(this Activity span, Uri url) =>
        span.SetTag("server.address", url.IdnHost).SetTag("server.port", url.Port);

    public static void CountFailedAttempt(this Activity span) =>
        span.SetTag("kvorum.failed_attempts", (span.GetTagItem("kvorum.failed_attempts") as int? ?? 0) + 1);

    /// <summary>The status code with which the cluster refused a call; null for other failures.</summary>
    public static string? CodeOf(Exception error) => error is KvorumCompactedException
        ? nameof(GrpcStatusCode.OutOfRange)
        : (error as KvorumRefusedException)?.Reason;

    public static void Fail(this Activity span, Exception error)
    {
        var code = CodeOf(error);
        span.SetStatus(ActivityStatusCode.Error, error.Message)
            .SetTag("db.response.status_code", code).SetTag("error.type", code ?? error.GetType().FullName);
    }

    /// <summary>
    /// Adds W3C Trace Context headers to a request. The headers refer to the call's own span. If the call has no span,
    /// they refer to the application's current span, provided that it is sampled. Baggage is not sent, because it is
    /// the application's own data.
    /// </summary>
    public static void Propagate(HttpRequestMessage request)
    {
        if (Activity.Current is { IdFormat: ActivityIdFormat.W3C } span && (span.Recorded || span.Source == Source))
        {
            request.Headers.TryAddWithoutValidation(TraceHeaders.Parent, span.Id);
            if (TraceHeaders.StateOrNull(span.TraceStateString) is { } state)
            {
                request.Headers.TryAddWithoutValidation(TraceHeaders.State, state);
            }
        }
        else if (BackgroundCalls.IsUntraced)
        {
            // Send a traceparent that is marked as not sampled, so that the node does not trace this background call.
            // By default the node follows the sampling decision in that header, whereas without the header it would
            // start a trace of its own.
            request.Headers.TryAddWithoutValidation(
                TraceHeaders.Parent, $"00-{ActivityTraceId.CreateRandom()}-{ActivitySpanId.CreateRandom()}-00");
        }
    }
}

using System.Diagnostics;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tracing;

/// <summary>
/// The source of a node's spans. They hold no keys, values, credentials or error messages, only fixed names and
/// numbers, so their size is bounded too.
/// </summary>
internal static class Spans
{
    public const string SourceName = "Kvorum.Server";

    private const string HostRequest = "Microsoft.AspNetCore.Hosting.HttpRequestIn";

    public static ActivitySource Source { get; } = new(SourceName, ServerVersion.Text);

    /// <summary>Whether tracing has a listener. If not, this check is a request's only tracing cost.</summary>
    public static bool IsOn => Source.HasListeners();

    /// <summary>
    /// Starts a span. Its parent is the current span if there is one, and otherwise <paramref name="remote"/>. If
    /// neither exists, the span starts a new trace. Call this from an async method, so that
    /// <see cref="Activity.Current"/> is restored when the async method returns.
    /// </summary>
    public static Activity? Start(
        string name, ActivityKind kind, ActivityContext remote, params KeyValuePair<string, object?>[] tags)
    {
        // ASP.NET Core creates an activity for logging even when the request is not traced. Do not use that activity as
        // the parent: the trace would refer to a span that is never exported, or the new span would not be sampled.
        if (Activity.Current is { OperationName: HostRequest, Source.Name: "" } untraced)
        {
            remote = remote == default ? ParseContext(untraced.ParentId, untraced.TraceStateString) : remote;
            Activity.Current = null;
        }

        return Activity.Current is null
            ? Source.StartActivity(name, kind, remote, tags)
            : Source.StartActivity(name, ActivityKind.Internal, default(ActivityContext), tags);
    }

    /// <summary>Reads W3C Trace Context headers, and ignores whichever is malformed.</summary>
    public static ActivityContext ParseContext(string? parent, string? state) =>
        ActivityContext.TryParse(parent, TraceHeaders.StateOrNull(state), isRemote: true, out var context)
            ? context
            : default;

    public static void Fail(this Activity span, string? errorType) =>
        span.SetStatus(ActivityStatusCode.Error).SetTag("error.type", errorType);
}

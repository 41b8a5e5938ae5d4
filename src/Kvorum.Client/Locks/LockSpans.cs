using System.Diagnostics;

namespace Kvorum.Client;

/// <summary>
/// Creates the trace span for acquiring a lock. Like the client's other spans, it does not record any key names.
/// </summary>
internal static class LockSpans
{
    private static readonly ActivitySource Source = new("Kvorum.Client");

    public static Activity? Start(string kind) => Activity.Current is null
        ? null
        : Source.StartActivity($"Acquire {kind}")?.SetTag("kvorum.lock.kind", kind).SetOutcome(isAcquired: false);

    public static Activity SetOutcome(this Activity span, bool isAcquired) =>
        span.SetTag("kvorum.lock.acquired", isAcquired);

    public static void SetError(this Activity span, Exception error) =>
        span.SetStatus(ActivityStatusCode.Error, error.Message).SetTag("error.type", error.GetType().FullName);
}

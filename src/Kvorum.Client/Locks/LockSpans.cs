using System.Diagnostics;

namespace Kvorum.Client;

/// <summary>The span of a wait for a lock, in the caller's trace. Like a call's, it holds no keys.</summary>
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

using System.Diagnostics;

namespace Kvorum.Client;

/// <summary>Keeps housekeeping, such as lease renewals and polling, out of traces.</summary>
public static class BackgroundCalls
{
    private static readonly AsyncLocal<bool> IsBackground = new();

    /// <summary>Whether a call that is made now must not start a trace.</summary>
    internal static bool IsUntraced => Activity.Current is null && IsBackground.Value;

    /// <summary>
    /// Detaches the rest of the calling <c>async</c> method, and any work that it starts, from the current trace.
    /// Client calls in that code create no spans, unless the code first starts an <c>Activity</c> of its own. Call this
    /// only from an <c>async</c> method.
    /// </summary>
    public static void Begin()
    {
        Activity.Current = null;
        IsBackground.Value = true;
    }
}

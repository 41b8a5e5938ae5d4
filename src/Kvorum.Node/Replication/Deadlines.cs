namespace Kvorum.Node;

/// <summary>Converts callers' timeouts into the replica's ticks. Thread-safe.</summary>
internal sealed class Deadlines(NodeOptions options, TickClock clock, CurrentParts parts)
{
    /// <summary>Returns the tick at which a request that begins now has timed out.</summary>
    public long TickOf(TimeSpan timeout) => parts.Now + clock.Due + 1 + options.TicksOf(timeout);

    /// <summary>Whether a timeout is below <see cref="NodeOptions.FairTimeoutMin"/>.</summary>
    public bool IsShort(TimeSpan timeout) => timeout < options.FairTimeoutMin;
}

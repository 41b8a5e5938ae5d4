using System.Diagnostics.Tracing;

namespace Kvorum.Harness.Bench;

/// <summary>Measures the longest single garbage collection pause by listening to runtime events.</summary>
/// <remarks>
/// Events are needed because the GC API reports only the total pause time and the pauses of the last collection.
/// </remarks>
internal sealed class CollectorPauses : EventListener
{
    private const string RuntimeSource = "Microsoft-Windows-DotNETRuntime";
    private const EventKeywords CollectorKeyword = (EventKeywords)0x1;
    private const int SuspendBegin = 9;
    private const int RestartEnd = 3;

    private readonly Lock _lock = new();
    private DateTime? _suspended;
    private TimeSpan _longest;

    /// <summary>The longest pause since the last call.</summary>
    public TimeSpan TakeLongest()
    {
        lock (_lock)
        {
            var longest = _longest;
            _longest = TimeSpan.Zero;
            return longest;
        }
    }

    protected override void OnEventSourceCreated(EventSource eventSource)
    {
        if (eventSource.Name == RuntimeSource)
        {
            EnableEvents(eventSource, EventLevel.Informational, CollectorKeyword);
        }
    }

    protected override void OnEventWritten(EventWrittenEventArgs eventData)
    {
        lock (_lock)
        {
            if (eventData.EventId == SuspendBegin)
            {
                _suspended = IsForCollection(eventData) ? eventData.TimeStamp : null;
            }
            else if (eventData.EventId == RestartEnd && _suspended is { } since)
            {
                var pause = eventData.TimeStamp - since;
                _longest = pause > _longest ? pause : _longest;
                _suspended = null;
            }
        }
    }

    /// <summary>
    /// Whether threads were suspended for a garbage collection (reason 1 or 6), and not, say, for a debugger.
    /// </summary>
    private static bool IsForCollection(EventWrittenEventArgs data) =>
        data.Payload is [{ } reason, ..] && Convert.ToInt64(reason, null) is 1 or 6;
}

using Kvorum.Node;

namespace Kvorum.Server.Requests;

/// <summary>
/// Records when a write request arrived and when its response was sent, and adds these times to those recorded for the
/// write's log entry (docs/layouts.md, Recordings). It is active only while an open dashboard makes the node record
/// such times. Thread-safe.
/// </summary>
internal sealed class RequestTimer(Recording recording)
{
    /// <summary>
    /// The maximum number of writes to time per second. This is more than the node keeps as samples, because whether a
    /// write's log entry is sampled is known only after timing has started.
    /// </summary>
    private const int PerSecondMax = 200;

    private static readonly TimeProvider Time = TimeProvider.System;

    private long _second;
    private int _started;

    /// <returns>The request's arrival timestamp; 0 while timing is off.</returns>
    public long Arrive() => recording.TimingStride == 0 ? 0 : Time.GetTimestamp();

    /// <returns>Null if the write is not timed.</returns>
    public ProposalTimeline? Start(long arrivedAt)
    {
        var second = arrivedAt / Time.TimestampFrequency;
        if (second > _second)
        {
            // A race here only lets a few more writes be timed.
            _second = second;
            _started = 0;
        }

        return _started < PerSecondMax && Interlocked.Increment(ref _started) <= PerSecondMax
            ? new ProposalTimeline(Time)
            : null;
    }

    /// <summary>Records a sampled write's timing, once its response has been written.</summary>
    public void End(long arrivedAt, ProposalTimeline timeline)
    {
        var now = Time.GetTimestamp();
        var stride = recording.TimingStride;
        if (timeline.AppliedAt == 0 || timeline.PlacedAt == 0 || stride == 0 || timeline.Index % stride != 0)
        {
            return;
        }

        recording.Add("timing", json =>
        {
            json.WriteNumber("index"u8, timeline.Index);
            json.WriteNumber("term"u8, timeline.Term);
            json.WriteNumber("arrived"u8, SinceProposal(arrivedAt));
            json.WriteNumber("responded"u8, SinceProposal(now));
        });

        decimal SinceProposal(long at) =>
            Time.GetElapsedTime(timeline.ProposedAt, at).Ticks / TimeSpan.TicksPerMicrosecond / 1000m;
    }
}

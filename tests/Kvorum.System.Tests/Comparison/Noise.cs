namespace Kvorum.SystemTests.Comparison;

/// <summary>How long the <see cref="ControlCalls"/> of a round took, on both sides.</summary>
internal sealed record Noise(IReadOnlyList<TimeSpan> Times)
{
    /// <summary>A node that starts delays some control calls, also on an idle machine.</summary>
    private const double LateShareMax = 0.25;

    /// <summary>A trial takes a few round trips. At this pace they use up a deadline of 2 s on both sides.</summary>
    private static readonly TimeSpan LateAfter = TimeSpan.FromMilliseconds(500);

    /// <summary>1 without any control call, because nothing then shows that the machine was quiet.</summary>
    public double LateShare => Times.Count == 0 ? 1 : (double)Times.Count(time => time > LateAfter) / Times.Count;

    /// <summary>Whether the round may have missed a difference.</summary>
    public bool IsTooHigh => LateShare > LateShareMax;
}

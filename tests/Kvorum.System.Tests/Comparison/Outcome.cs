namespace Kvorum.SystemTests.Comparison;

/// <summary>From the best to the worst.</summary>
internal enum OutcomeClass
{
    Right,

    /// <summary>An error that tells the application that nothing was changed.</summary>
    NoEffect,

    /// <summary>A write with an unknown outcome, a silent watch, or a call that never ended.</summary>
    Unknown,

    Wrong,
}

/// <summary>What an application saw of one part of a trial.</summary>
/// <param name="Time">From the call's start, or from the write that a held watch waits for.</param>
/// <param name="EndedInFault">Whether it ended before the test ended the cluster's fault.</param>
internal sealed record Outcome(OutcomeClass Class, TimeSpan Time, bool EndedInFault, string Error = "")
{
    /// <summary>The error of a call that was still running when its round ended.</summary>
    public const string NoEnd = "no end";

    private const int DelayFactorMin = 10;

    private static readonly TimeSpan DelayMin = TimeSpan.FromSeconds(2);

    /// <summary>Times vary with the machine's load, so only a long delay counts.</summary>
    public bool IsWorseThan(Outcome other) => Class != other.Class
        ? Class > other.Class
        : Class < OutcomeClass.Unknown && Time - other.Time >= DelayMin
            && (Time >= DelayFactorMin * other.Time || (other.EndedInFault && !EndedInFault));

    public override string ToString() => $"{Class} after {Time.TotalSeconds:0.00} s {Error}".TrimEnd();
}
